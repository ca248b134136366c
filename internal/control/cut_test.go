package control

import (
	"hash/fnv"
	"reflect"
	"slices"
	"strings"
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

// A Deploy leaves out the files that a head start holds, of each part that has only added to them.
func TestDeployWithout(t *testing.T) {
	part := func(index int, objects ...string) dataflow.Part {
		p := dataflow.Part{Subtask: dataflow.SubtaskID{Chain: "count", Index: index}}
		for _, o := range objects {
			p.Files = append(p.Files, dataflow.FileRef{Object: o, Length: 1})
		}
		return p
	}
	held := []dataflow.Part{part(3, "x", "y"), part(0, "a", "b"), part(1, "c"), part(2, "d", "e"), part(5)}
	d := Deploy{Parts: []dataflow.Part{part(0, "a", "b", "new"), part(1, "c"), part(2, "merged", "f"), part(3, "z"), part(4, "g"), part(5, "h")}}
	b, err := Encode(d.Without(held))
	if err != nil {
		t.Fatal(err)
	}
	m, err := Decode(b)
	if err != nil {
		t.Fatal(err)
	}
	short := m.(Deploy)
	for i, want := range []int{1, 0, 2, 1, 1, 1} {
		if got := len(short.Parts[i].Files); got != want {
			t.Errorf("part %d names %d files, want %d", i, got, want)
		}
	}
	if whole, ok := short.Whole(held); !ok || whole.Kept != nil || !reflect.DeepEqual(whole.Parts, d.Parts) {
		t.Errorf("whole: %v, %+v, want %+v", ok, whole.Parts, d.Parts)
	}
	if _, ok := short.Whole([]dataflow.Part{part(0, "a", "other"), held[2]}); ok {
		t.Error("other files make it whole")
	}
	if _, ok := (Deploy{Parts: short.Parts, Kept: short.Kept[:1]}).Whole(held); ok {
		t.Error("it is whole without a word of most parts")
	}
	if same := d.Without(nil); !reflect.DeepEqual(same, d) {
		t.Errorf("without nothing it is %+v", same)
	}
}

// The two sides of an upgrade are of different builds, and must come to the same sum.
func TestSumOfKeptFiles(t *testing.T) {
	f := dataflow.FileRef{Object: `a"é`, Offset: 1, Length: 2, CRC32C: 1 << 31, Epoch: 4, Seq: 5, Level: -1, Groups: dataflow.KeyGroups{From: 6, To: 7}, Largest: []byte{0, 0xab}}
	want := fnv.New64a()
	want.Write([]byte(strings.Repeat(`"a\"é" 1 2 2147483648 4 5 -1 6 7  00ab`+"\n", 2)))
	if got := keptOf([]dataflow.FileRef{f, f}); got != (Kept{2, want.Sum64()}) {
		t.Errorf("%+v, want the sum %d", got, want.Sum64())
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
