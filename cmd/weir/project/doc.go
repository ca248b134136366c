// Package project has the commands for whole projects: weir init, apply, status, rebuild and lineage.
//
// Concurrency: a command runs on one goroutine.
//
// Durability: weir init writes a new project. The cluster stores what the other commands change.
package project
