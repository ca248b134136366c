// Package endpoint opens the connectors that a plan names, and answers what depends on them: which datasets the plan
// reads and writes, and which nodes must not see intermediate results. It adds no operators and does no I/O.
//
// Concurrency: an Opener belongs to one goroutine.
package endpoint
