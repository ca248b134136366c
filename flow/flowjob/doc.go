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
//
// # Undeclared fields in expressions
//
//   - price > 0, price * 2, coalesce(price, 0): It has the type that it has in each record. A table needs a cast of a
//     computed number.
//   - upper(name), hour(at), id div 10, sum(price): It is converted as Spark would convert a string there. The sum is
//     therefore a double.
//   - transform(items, i -> i.sku): The elements have no types either. What an element lacks is null.
//   - array_sort(items), max(price), count(distinct id): These need a type: declare the field, or cast it.
//
// # Responses to a request step without the option status
//
//   - 404 or 410, with add: The columns are null. The row is a bad record unless every type ends in ?.
//   - 401, 403, or a 301 or 302 that would turn the request into a GET: The job fails.
//   - Any other 4xx, or a body that does not fit add or max_bytes: The row is a bad record.
//   - A transient failure after the last retry: The job fails. With errors.retry, the row is a bad record.
//
// # What steps do with changes
//
//   - where, sample, route, spread: If an updated row no longer goes to a keyed sink, that sink gets a delete. Deletes
//     reach all sinks that apply them.
//   - dedupe: A delete passes, and the next row with its by values is new.
//   - each: A delete or a preimage deletes the elements that it has. In PostgreSQL, that needs REPLICA IDENTITY FULL.
//   - script: The program does not get deletes. All their columns are null, so only a Kafka sink that keeps the source
//     record's key can apply them.
//
// A condition on _table, or on the metadata topic or key, also holds for deletes if it stands alone or is joined by
// and. The sink's key must identify a row of the source, and must not depend on a column that deletes lack.
package flowjob
