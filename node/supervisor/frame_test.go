package supervisor

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os/exec"
	"strings"
	"testing"

	"github.com/tinylib/msgp/msgp"

	"github.com/weirstream/weir/internal/testenv"
)

func TestFramesKeepOrderAndTypes(t *testing.T) {
	const body = `{"z":1.0,"a":[1,-9223372036854775808,18446744073709551615,1e+300,-0.0,null,true],"é\n":{},"m":[]}`
	frame, err := encodeResponse(7, json.RawMessage(body), nil)
	if err != nil {
		t.Fatal(err)
	}
	if id, got, err := decodeRequest(frame); id != 7 || string(got) != body || err != nil {
		t.Errorf("got %d, %s, %v", id, got, err)
	}
	for n := range len(frame) - 1 { // the last byte is the absent error
		if _, _, err := decodeRequest(frame[:n]); err == nil {
			t.Errorf("the first %d bytes were accepted", n)
		}
	}
}

func TestValuesOfRequests(t *testing.T) {
	for want, value := range map[string][]byte{
		`"1970-01-01T00:00:01Z"`: {0xd6, 0xff, 0, 0, 0, 1},
		`{"5":null}`:             {0x81, 5, 0xc0},
		"replace it with None":   msgp.AppendFloat64(nil, math.NaN()),
		"has bytes":              msgp.AppendBytes(nil, []byte("x")),
		"levels":                 bytes.Repeat([]byte{0x91}, 2*maxDepth),
	} {
		_, body, err := decodeRequest(append([]byte{0x92, 1}, value...))
		if got := fmt.Sprint(string(body), err); !strings.Contains(got, want) {
			t.Errorf("got %.200s, want %s", got, want)
		}
	}
	if _, err := readFrame(bytes.NewReader([]byte{0xff, 0, 0, 0})); !errors.Is(err, errFrameTooLarge) {
		t.Error(err)
	}
}

func TestSlicesAsPython(t *testing.T) {
	out, err := exec.Command(testenv.Program(t, "python3"), "-c", `import json
ends = [None, *range(-6, 7)]
print(json.dumps([dict(Start=a, Stop=b, Step=c, Want=[0, 1, 2, 3][a:b:c]) for a in ends for b in ends for c in (None, -9, -2, -1, 1, 3)]))`).Output()
	var cases []struct {
		Start, Stop *int
		Step        int
		Want        []int
	}
	if err := errors.Join(err, json.Unmarshal(out, &cases)); err != nil {
		t.Fatal(err)
	}
	for i, c := range cases {
		if got := pythonSlice([]int{0, 1, 2, 3}, c.Start, c.Stop, c.Step); fmt.Sprint(got) != fmt.Sprint(c.Want) {
			t.Errorf("case %d: got %v, want %v", i, got, c.Want)
		}
	}
}

func TestMalformedConnectionsAreRefusedWithoutTheirText(t *testing.T) {
	for _, text := range []string{"hunter2", "pg://u:hunter2/x@h", "pg://u:hunter2#x@h", `{"pasword": "hunter2"}`, `{"port": "hunter2"}`, `{} hunter2`} {
		if _, err := parseConnection("c", text); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
