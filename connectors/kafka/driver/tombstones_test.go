package driver

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// openForDeletes opens a reader for a job that applies Debezium's events by key.
func (a *archivedTopic) openForDeletes(restored []dataflow.SplitState) *openReader {
	w := newWorld()
	env := a.env(w, "end", "latest")
	delete(env.Connector.Options, "tombstones")
	key := func(dst []byte, p spi.Pointer) []byte { return append(dst, (*spec.Record)(p).Key...) }
	env.Hooks = []spi.Hook{{Name: spec.TombstoneHook, Bytes: key}}
	r := open(a.T, env, restored)
	return &openReader{Reader: r, topic: a, world: w}
}

// sendChange sends a record in a batch of its own. Without a value it is a tombstone.
func (a *archivedTopic) sendChange(key, value string) {
	r := &kgo.Record{Topic: "in", Key: []byte(key)}
	if value != "" {
		r.Value = []byte(value)
	}
	a.send(r)
}

// withoutEnd returns the positions of a bounded reader for one that reads on.
func withoutEnd(r spi.Reader) []dataflow.SplitState {
	s := *r.(*reader).splits[0]
	s.end = -1
	return []dataflow.SplitState{s.state()}
}

func TestEachDeleteIsOneEvent(t *testing.T) {
	const insert, remove = `{"op":"c","after":{"id":1}}`, `{"op":"d","before":{"id":1,"name":"ann"}}`
	a := newArchivedTopic(t, 1, nil)
	var at []dataflow.SplitState
	read := func(want ...string) {
		t.Helper()
		r := a.openForDeletes(at)
		records, _ := drain[spec.Record](t, r.Reader, r.world, -1)
		var got []string
		for _, rec := range records {
			got = append(got, string(rec.Value))
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		at = withoutEnd(r.Reader)
	}
	for _, value := range []string{insert, remove, "", insert, "", insert, remove} {
		a.sendChange(`{"id":1}`, value)
	}
	read(insert, remove, insert, `{"op":"d","before":{"id":1}}`, insert, remove)
	a.sendChange(`{"id":1}`, "") // its event was read before the restart
	a.sendChange(`{"id":1}`, remove)
	a.sendChange(`{"id":2}`, "")
	a.sendChange(`Struct{id=3}`, "")
	read(remove, `{"op":"d","before":{"id":2}}`)
}

func TestATombstoneThatCannotBeAppliedIsABadRecord(t *testing.T) {
	a := newCompactedTopic(t)
	a.sendChange("Struct{id=3}", `{"op":"c","after":{"id":3}}`)
	r := a.openForDeletes(nil)
	drain[spec.Record](t, r.Reader, r.world, -1)
	a.sendChange("Struct{id=3}", `{"op":"d","before":{"id":3}}`)
	a.sendChange("Struct{id=3}", "")
	a.sendChange("last", "{}")
	a.cluster.Compact()
	a.openForDeletes(withoutEnd(r.Reader)).fails("offset 3: it is a tombstone whose delete event compaction may have removed")
}
