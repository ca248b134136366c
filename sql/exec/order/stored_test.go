package order

import (
	"testing"

	"github.com/weirstream/weir/test/rig/plantest"
)

func TestStoredSchemas(t *testing.T) {
	plantest.CheckSchemas(t, map[string]any{
		"6475cf23": rankedRow{},
		"8b7a74fa": bestRows{},
		"39c9759c": place{},
		"8ec6ad68": partitionState{},
		"89b93392": openLeaders{},
		"cc96f2e1": firstRow{},
		"367e956a": orderedRow{},
		"d8a570ae": arrival{},
		"20ea644a": orderedState[timedOver]{},
		"9df5ced6": overResult{},
		"23442c98": changingOver{},
		"26de049a": timedOver{},
		"6d754596": frameState{},
		"90bdf48f": matchResult{},
		"cc85792b": matchPartition{},
		"a82d195f": partialMatch{},
		"bd4c35d7": stretch{},
		"71f19ee0": runningTotal{},
	})
}
