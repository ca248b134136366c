// Package retry repeats work that has failed, with exponential backoff.
//
// A Policy holds the limits and the delays, and is used in one of three ways:
//
//	Policy.Do     runs the whole loop, and returns the last error
//	Policy.Start  returns a Loop, for a caller that logs, reports or reconnects between tries
//	Policy.Pause  only computes a delay, for a state machine that must not block
//
// The caller decides which errors are transient, and words every message.
//
// Concurrency: a Policy is a value, and safe for concurrent use. A Loop belongs to one goroutine.
//
// Durability: none.
package retry
