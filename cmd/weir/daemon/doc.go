// Package daemon has what the commands that run a node share: the folder with its lock and logs, the flags, the REST
// listener, the reports on jobs and the shutdown.
//
// Concurrency: OpenFolder sets the default logger, so a process has one open folder. A Status belongs to one
// goroutine.
//
// Durability: logs are appended to and rotated, and are not synced.
package daemon
