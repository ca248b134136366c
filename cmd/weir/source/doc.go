// Package source reads the files that users name on the command line. It tells their kinds apart, compiles and packs
// jobs, and loads DAGs and projects.
//
// Concurrency: its values belong to the goroutine of one command.
//
// Durability: none. It writes packs and flows where its caller says.
package source
