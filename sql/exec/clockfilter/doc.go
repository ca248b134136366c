// Package clockfilter has the operators of changing results that depend on now(). In schedule.go, rows enter and leave
// a result as time passes. In stamp.go, a retraction gets the same value of now() as its row. Package timefilter finds
// the periods in which a row matches a condition.
//
// Concurrency: each subtask has a processor of its own.
//
// Durability: the future changes and the times of arrival are keyed state.
package clockfilter
