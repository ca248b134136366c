// Package clockfilter has the operators of changing results that depend on now(). Rows enter and leave such a result as
// time passes, and a retraction gets the time that its row had. Package timefilter finds the periods of the rows.
//
// Concurrency: each subtask has a processor of its own.
//
// Durability: the future changes and the times of arrival are keyed state.
package clockfilter
