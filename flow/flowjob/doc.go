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
// Flows differ from SQL jobs in three ways:
//   - A pack holds the flow's text and no plan, because the plan depends on parameters that are given at submission.
//     The names of stateful steps come from the file, so compiling again cannot lose their state.
//   - The plan is not optimized, and its operators never change. During a rolling upgrade, two releases compile the
//     same text and exchange rows. Dead letters must also hold the row as the step got it, which pruning columns would
//     change. testdata/golden/graphs.golden fixes the graphs.
//   - The steps window and dedupe encode their keys as text. The bytes of a key decide its key group, so the binary
//     encoding would move stored keys to other subtasks. The text also carries the kind of each value, which a key
//     column without a type needs.
//
// Concurrency: a Flow is immutable. Durability: the text of a flow is what its pack keeps (docs/internals/format/flow.md).
package flowjob
