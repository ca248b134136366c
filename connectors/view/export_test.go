package view

import "testing"

// LimitSegments makes segments small for the rest of a test, which must not be parallel.
func LimitSegments(t *testing.T, rows int) {
	was := segmentRows
	segmentRows = rows
	t.Cleanup(func() { segmentRows = was })
}
