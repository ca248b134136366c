// Package client has what all commands that talk to a cluster share: the connection, the client flags and the output.
//
// Concurrency: a Conn belongs to the goroutine of the command that runs.
//
// Durability: none.
package client
