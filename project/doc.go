// Package project turns a folder with a weir.yaml into resources, and brings a cluster in line with them.
// docs/reference/projects.md is the manual.
//
// Load compiles all files against each other, and checks the graph of their datasets. NewPlan compares the result with
// what a cluster knows the project to own, and Plan.Apply carries out the difference. Every step of an apply is
// derived from the state of the cluster, so one that was interrupted is finished by the next.
//
// Concurrency: a Project does not change after Load, and a Plan belongs to one goroutine.
//
// Durability: none. The cluster keeps a record of each apply (api.Project).
package project
