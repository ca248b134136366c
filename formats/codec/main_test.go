package codec

import (
	"runtime/debug"
	"testing"
)

// TestMain collects garbage as rarely as a node does. The randomized tests allocate much and keep little.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}
