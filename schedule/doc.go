// Package schedule parses the YAML files of DAGs, and has the values that a task gets when it runs. The definition of a
// DAG comes from internal/model/dagdef.
//
// Concurrency: values of this package are read by any number of goroutines, once made.
package schedule
