package link

// NameMax is the longest name of a command, so that looking one up needs no allocation.
const NameMax = 32

// BlockMax is the longest BLOCK in milliseconds, about 24 days.
const BlockMax = 1<<31 - 1

// AgeMin keeps some of those who think in days or seconds from losing everything.
const AgeMin = 1000

// AbandonedPageMax is how many events the pages of a client that has given up have at most.
const AbandonedPageMax = 100
