package raft

// The course's own tester does not compile against the kit, so the build must omit this file.
var _ = undefined
