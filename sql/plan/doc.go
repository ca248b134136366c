// Package plan is the logical plan of a streaming job: a graph of relational operators over typed columns.
//
// A front end, such as package flow, adds nodes to a Plan. Each node derives its schema, its unique key and its change
// mode from its inputs, and refuses an operator that does not fit them. Package lower turns a plan into a stream.Graph.
//
// A plan is plain data: it holds no connection and does no I/O. Operators refer to columns by name. Nodes do not change
// once they are added, so they may be shared between goroutines.
package plan
