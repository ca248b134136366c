package testenv

import (
	"iter"
	"math/rand/v2"
	"slices"
	"testing"
)

// Seeds yields the seeds 0 to n-1 of a randomized test. With -short, as in make test, it
// yields a quarter of them, always the same ones. They are scattered, because tests derive
// their settings from the seed by division and remainder.
func Seeds(n int) iter.Seq[uint64] {
	return slices.Values(seeds(n, testing.Short()))
}

// Sample returns the cases of a test that are variations of one feature. With -short, it
// returns a quarter of them, chosen as by Seeds.
func Sample[T any](cases []T) (some []T) {
	for i := range Seeds(len(cases)) {
		some = append(some, cases[i])
	}
	return some
}

// Size returns short with -short, and otherwise full.
func Size[T any](short, full T) T {
	if testing.Short() {
		return short
	}
	return full
}

func seeds(n int, short bool) []uint64 {
	all := make([]uint64, n)
	for i := range all {
		all[i] = uint64(i)
	}
	if !short {
		return all
	}
	rand.New(rand.NewPCG(uint64(n), 1)).Shuffle(n, func(i, j int) { all[i], all[j] = all[j], all[i] })
	some := all[:(n+3)/4]
	slices.Sort(some)
	return some
}
