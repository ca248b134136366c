// Package dev has the commands that run a whole cluster on one machine: weir dev, weir agent, and the embedded Kafka
// broker.
//
// Concurrency: the command's goroutine owns the terminal. The project's reloader and the REST API send it their lines
// through a channel.
//
// Durability: all data is in the command's folder, unless flags name other places. The next start resumes from it.
package dev
