// Package process knows the version of this program, and starts it and weir-sql as child processes.
//
// Concurrency: the functions are safe for concurrent use once main has set Release.
//
// Durability: none.
package process
