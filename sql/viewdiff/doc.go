// Package viewdiff has the messages by which weir apply --diff asks weir-sql how a plan changes the rows of views.
//
// Concurrency: it has only plain values. Durability: none.
package viewdiff
