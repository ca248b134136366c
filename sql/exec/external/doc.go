// Package external has the operators that call something outside the engine: HTTP services, databases, lookup tables
// and files, commands, WebAssembly modules and Python functions. It also limits the rate of such calls. Most of them
// are like Flink's ordered async I/O.
//
// Concurrency: the calls of an operator overlap, and its subtasks in one process share caches and child processes.
//
// Durability: checkpoints hold the rows that wait for an answer, so a call is repeated after a failure.
package external
