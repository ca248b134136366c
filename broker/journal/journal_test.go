package journal

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"
)

func said(j *Journal) map[string]string {
	out := map[string]string{}
	for k, v := range j.All("") {
		out[k] = string(v)
	}
	return out
}

// Wherever a kill cuts the file, what is left is the state after some whole write.
func TestCutAnywhere(t *testing.T) {
	path := filepath.Join(t.TempDir(), "journal")
	j, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	states, ends := []map[string]string{{}}, []int64{int64(len(magic))}
	for i := range 6 {
		changes := []Change{Set("a", i), Set(fmt.Sprint("b", i), "x\x00y")}
		if i%2 == 1 {
			changes = append(changes, Delete(fmt.Sprint("b", i-1)))
		}
		if err := j.Write(changes...); err != nil {
			t.Fatal(err)
		}
		states, ends = append(states, said(j)), append(ends, j.size)
	}
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	whole := 0
	for cut := range len(raw) + 1 {
		for whole+1 < len(ends) && int64(cut) >= ends[whole+1] {
			whole++
		}
		if err := os.WriteFile(path, raw[:cut], 0o644); err != nil {
			t.Fatal(err)
		}
		j, err := Open(path)
		if err != nil {
			t.Fatalf("cut at %d: %v", cut, err)
		}
		if got := said(j); !maps.Equal(got, states[whole]) {
			t.Errorf("cut at %d: %v, want %v", cut, got, states[whole])
		}
		if cut%16 != 0 {
			j.file.Close()
			continue
		}
		if err := errors.Join(j.Write(Set("next", 1)), j.Close()); err != nil {
			t.Error(err)
		}
		if j, err = Open(path); err != nil || said(j)["next"] != "1" {
			t.Errorf("cut at %d: a write after it is not there: %v", cut, err)
		}
		if err := j.Close(); err != nil {
			t.Error(err)
		}
	}
}

// A file that is mostly out of date is rewritten, and says the same.
func TestRewrite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "journal")
	j, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	big := make([]byte, 100_000)
	for i := range 200 {
		if err := j.Write(Set("big", big), Set(fmt.Sprint("k", i%7), i)); err != nil {
			t.Fatal(err)
		}
	}
	want := said(j)
	if j.size > 2*rewriteAbove {
		t.Errorf("the file has %d bytes", j.size)
	}
	if _, err := Open(path); !errors.Is(err, ErrLocked) {
		t.Errorf("a second one opens it: %v", err)
	}
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}
	if j, err = Open(path); err != nil || !maps.Equal(said(j), want) {
		t.Errorf("after the rewrite it says something else: %v", err)
	}
	if err := os.WriteFile(path, []byte("something else"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(path); err == nil {
		t.Error("a foreign file is taken for a journal")
	}
}
