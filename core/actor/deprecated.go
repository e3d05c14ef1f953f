package actor

// Guest is the released name of [ReadServer].
//
// Deprecated: use [ReadServer].
const Guest = ReadServer

// Dealer is the released name of [Coordinator].
//
// Deprecated: use [Coordinator].
const Dealer = Coordinator
