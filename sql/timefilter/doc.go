// Package timefilter finds the times at which a comparison with the current time changes for a row.
//
// It solves no equations. Extract accepts a comparison if the clock reaches it only through monotonic functions, so
// that its value changes at most once. A Splitter then finds that millisecond by bisection, with the evaluator that a
// batch query uses. Calendar arithmetic is monotonic only piecewise, so each piece near the change is searched too.
// The search begins with a guess, which is right for a column and a fixed interval.
//
// Concurrency: a Splitter is safe for concurrent use.
//
// Durability: none. State depends on its results, which must therefore stay the same for a stored plan.
package timefilter
