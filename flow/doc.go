// Package flow makes jobs of YAML files: records are read, cleaned and written without a line
// of Go. docs/reference/flows.md is the manual.
//
// Parse reads a file and finds its mistakes, each with its line and column; Build makes an
// ordinary job of it with package stream. Rows are record.Rows, over whose columns the steps
// compute (package deltalake/expr).
//
// What a flow can read from and write to comes from the Specs of its connectors (package connectors/spec), and what it
// can do from Steps. They also make the descriptions and the JSON Schema for editors.
//
// Concurrency: a Flow is immutable. Durability: the text of a flow is what its pack keeps
// (docs/format/flow.md).
package flow
