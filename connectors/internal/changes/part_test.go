package changes

import (
	"encoding/json"
	"reflect"
	"testing"
)

// A part keeps every byte of its key, and a key that is text is stored as it always was.
func TestPartKey(t *testing.T) {
	for stored, part := range map[string]Part{
		`{"table":"t","to":["7","é"],"seen":"s"}`:             {Table: "t", To: []string{"7", "é"}, Seen: "s"},
		`{"table":"t","seen":"s"}`:                            {Table: "t", Seen: "s"},
		`{"table":"t","to_bytes":["Nw==","/wA="],"seen":"s"}`: {Table: "t", To: []string{"7", "\xff\x00"}, Seen: "s"},
	} {
		text, err := json.Marshal(part)
		if err != nil || string(text) != stored {
			t.Errorf("got %s, %v, want %s", text, err, stored)
		}
		var back Part
		if err := json.Unmarshal([]byte(stored), &back); err != nil || !reflect.DeepEqual(back, part) {
			t.Errorf("%s is read as %q, %v", stored, back, err)
		}
	}
}
