// Package author has the commands for writing jobs and DAGs: weir check, test, explain, build, key and flow. None of
// them changes a cluster.
//
// Concurrency: a command runs on one goroutine.
//
// Durability: the commands write only the packs, keys and flows that the user asks for.
package author
