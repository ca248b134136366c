// Package review prints plans for the person who reviews them, as text or as Markdown. weir apply, plan, upgrade and
// dev all use it. docs/reference/changes.md is the manual.
//
// Concurrency: a Page belongs to one goroutine. Durability: none.
package review
