package control

import (
	"reflect"
	"slices"
	"testing"

	"github.com/weirstream/weir/dataflow"
)

// A Cut leaves out what the checkpoint before had, and is made whole by that checkpoint alone.
func TestCutSince(t *testing.T) {
	file := func(e dataflow.Epoch, object string) dataflow.FileRef {
		return dataflow.FileRef{Epoch: e, Object: object, Length: 10, Largest: []byte("z")}
	}
	s := dataflow.SubtaskID{Chain: "count", Index: 1}
	before := []dataflow.FileRef{file(1, "a"), file(2, "b")}
	part := dataflow.Part{Subtask: s, Files: append(slices.Clone(before), file(3, "c"), file(4, ""))}
	b, err := Encode(Cut{Epoch: 4, Part: part}.Since(2))
	if err != nil {
		t.Fatal(err)
	}
	m, err := Decode(b)
	cut, _ := m.(Cut)
	if err != nil || len(cut.Part.Files) != 2 {
		t.Fatalf("%s has %d files (%v), want the last two", b, len(cut.Part.Files), err)
	}
	if got, ok := cut.Whole([]dataflow.Part{{}, {Subtask: s, Files: before}}); !ok || !reflect.DeepEqual(got, part) {
		t.Errorf("whole: %v, %+v, want %+v", ok, got, part)
	}
	for name, other := range map[string]dataflow.Part{
		"of another subtask": {Files: before},
		"merged":             {Subtask: s, Files: before[1:]},
		"uploaded again":     {Subtask: s, Files: []dataflow.FileRef{file(1, "a"), file(2, "x")}},
	} {
		if _, ok := cut.Whole([]dataflow.Part{other}); ok {
			t.Errorf("files %s make it whole", name)
		}
	}
}

// Messages are written as package json would, and read however it may write them.
func TestEnvelope(t *testing.T) {
	want := Abort{Epoch: 3, Reason: `","body":}`}
	b, err := Encode(want)
	if text := `{"type":"abort","body":{"job":"","attempt":0,"epoch":3,"reason":"\",\"body\":}"}}`; err != nil || string(b) != text {
		t.Errorf("it is written as %s (%v), want %s", b, err, text)
	}
	const body = `{"epoch":3,"reason":"\",\"body\":}"}`
	for _, text := range []string{string(b) + "\n", `{"body":` + body + `,"type":"abort"}`, `{"type":"abort","body":` + body + `,"more":{}}`, `{ "type": "abort", "body": ` + body + ` }`} {
		if got, err := Decode([]byte(text)); err != nil || got != Message(want) {
			t.Errorf("%s is read as %+v, %v", text, got, err)
		}
	}
}
