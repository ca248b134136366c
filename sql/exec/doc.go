// Package exec turns a logical plan of package rel into operators of a stream.Graph.
//
// Rows are record.Rows: handles into immutable batches of columns. Stateless operators compute over whole runs of a
// batch. When a run fails, it is halved until the rows at fault are found, and those follow the plan's error policy.
//
// A job manager stores the operators and edges of a running job, and a newer task manager must find the same ones
// when it lowers the job's plan again. The names and the order of the operators that a node becomes are therefore
// part of the stored format.
package exec
