// Package project turns a folder with a weir.yaml into resources, and brings a cluster in line with them.
// docs/reference/projects.md is the manual. The work has four parts:
//
//	load*.go    Load compiles all files against each other, and checks the graph of their datasets.
//	facts*.go   An observer asks the cluster. That is all I/O of NewPlan.
//	plan*.go    decide turns the project and the facts into steps. It has no context and no clock.
//	apply.go    Plan.Apply hands the steps to the leader, which runs them with package apply.
//
// Every step is derived from the state of the cluster, so an apply that was cancelled is finished by the next.
//
// Concurrency: a Project does not change after Load, and a Plan belongs to one goroutine.
//
// Durability: none. The cluster keeps a record of each apply (api.Project).
package project
