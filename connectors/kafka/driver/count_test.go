package driver

import (
	"encoding/json"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
)

// expecting returns the options of a replay that must get all that a reader has had.
func (a *archivedTopic) expecting(r *openReader) []string {
	counts, err := a.source.Counts(r.Snapshot())
	a.must(err)
	text, err := json.Marshal(counts)
	a.must(err)
	return []string{spec.ExpectOption, string(text), "end", "latest"}
}

func TestAReplayGetsAllRecordsOrStops(t *testing.T) {
	a := newCompactedTopic(t)
	policy := func(name string) { setTopic(t, a.client, "in", "cleanup.policy", name) }
	policy("delete")
	a.sendChange("twice", "{}")
	a.transact(kgo.TryAbort, events("in", 0, 0, 3)...)
	a.transact(kgo.TryCommit, events("in", 0, 0, 1)...)
	a.sendChange("twice", "{}")
	live := a.open(nil).read(4)
	a.sendChange("later", "{}")
	a.historyIs(live, false)
	a.open(nil, a.expecting(live)...).read(-1).equals(a.sent)

	policy("compact")
	a.cluster.Compact()
	policy("delete")
	a.historyIs(live, true)
	a.historyIs(live, false, "compaction has removed")
	const lacks = "in/0 has only 3 of the 4 records"
	a.open(nil, a.expecting(live)...).fails(lacks)

	// The count survives a restart of the replay.
	options := a.expecting(live)[:2]
	begun := a.open(nil, append(options, "max_records", "1")...).read(1)
	a.open(begun.Snapshot(), options...).fails(lacks)
}

func TestAPositionWithoutACountBeginsOne(t *testing.T) {
	a := newArchivedTopic(t, 1, nil)
	a.send(events("in", 0, 0, 5)...)
	r := a.open([]dataflow.SplitState{{Split: "in/0", Position: []byte(`{"next":3}`)}}).read(2)
	counts, err := a.source.Counts(r.Snapshot())
	if want := (spec.Count{From: 3, Next: 5, Records: 2}); err != nil || counts["in/0"] != want {
		t.Errorf("got %+v, %v, want %+v", counts, err, want)
	}
	a.open(nil, a.expecting(r)...).read(-1).equals(a.sent)
}
