package lineage

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
)

// Only the view in which two readers of a topic first meet gets a note.
func TestNoteSharedTopics(t *testing.T) {
	view := func(name string, inputs ...api.Dataset) api.Output {
		return api.Output{Dataset: Table(name), Mode: api.WriteView, Inputs: inputsOf(false, inputs...)}
	}
	topic := api.Dataset{Kind: api.TopicDataset, Name: "orders"}
	notes := NoteSharedTopics(map[string][]api.Output{
		"one":   {view("a", topic), view("b", topic)},
		"two":   {view("apart", topic), view("aligned", Table("a"), Table("b")), view("mixed", topic, Table("a"))},
		"three": {view("below", Table("mixed"), Table("b"))},
	})
	if len(notes) != 1 || !strings.Contains(notes[0], "one and two each read the topic orders") ||
		!strings.Contains(notes[0], "mixed") {
		t.Errorf("got %q, want one note on mixed", notes)
	}
}
