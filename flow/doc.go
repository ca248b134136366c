// Package flow compiles YAML files into jobs that can use all of Weir's connectors. docs/reference/flows.md is the
// manual.
//
// The compiler is package flowjob, which documents the names that this package forwards. Weir's libraries import that
// package, because importing this one links every connector.
//
// Concurrency: a Flow is immutable. Durability: the text of a flow is what its pack keeps (docs/internals/format/flow.md).
package flow
