package commands

import "strings"

// Builtin returns a new set of all SierraDB commands. The caller may add more, before any
// session uses the set.
func Builtin() *Set {
	s := new(Set)
	s.Add(
		EAppend, EMAppend, ETAppend, EGet,
		EScan, ERead, ESVer, ESub, EStreams,
		EPScan, EPRead, EPSeq, EPSub,
		EAck, EUnsub,
		ETrim, EErase, EKeep, EDeleted,
		EGroup, EGRead, EGAck, EGFail, EGExtend, EGRelease,
		Hello, Ping, Echo, Auth, Select, Client, ReadOnlyMode, ReadWriteMode, Reset, Quit,
		Multi, Exec, Discard, Watch, Unwatch,
		InfoText, ECluster, Cluster, CommandList, Time, ETick, SlowLog,
	)
	s.builtin = len(s.modules)
	return s
}

// lower spells a command's name as Redis does in replies to COMMAND.
func lower(name string) string { return strings.ToLower(name) }
