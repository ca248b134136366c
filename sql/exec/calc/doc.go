// Package calc has the operators without keyed state: filters, projections, routes, constraints, and the expansion of
// arrays. Flink calls a filter with a projection a Calc.
//
// Concurrency: the subtasks of an operator share its compiled expressions.
//
// Durability: none. An operator that buffers rows releases them before each checkpoint.
package calc
