// Package flowjob compiles YAML files into jobs, with the connectors that its caller passes in. Package flow is its
// public form. docs/reference/flows.md is the manual.
//
// A file becomes a plan of sql/plan in three passes. The first reads the sources, steps and sinks, and parses their
// expressions. The second finds which undeclared fields they need from the records. The third adds the nodes, whose
// types are then all known. Each pass reports its mistakes with their line and column. Package exec runs the plan.
//
// What a flow can read from and write to comes from the Specs of its connectors (package connectors/spec), and what it
// can do from Steps. They also make the descriptions and the JSON Schema for editors.
//
// Concurrency: a Flow is immutable. Durability: the text of a flow is what its pack keeps (docs/internals/format/flow.md).
package flowjob
