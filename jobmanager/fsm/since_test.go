package fsm

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// An entry is as new as the newest field that it sets.
func TestSince(t *testing.T) {
	type deep struct {
		Old, New int `since:"4"`
	}
	type inner struct {
		Same int
		Deep map[string][]*deep
	}
	type command struct {
		Old   *inner
		Newer *inner `since:"3"`
	}
	for want, c := range map[int]command{
		1: {Old: &inner{Same: 1, Deep: map[string][]*deep{"a": {{}, nil}}}},
		3: {Newer: &inner{}},
		4: {Old: &inner{Deep: map[string][]*deep{"a": {{}, {New: 1}}}}, Newer: &inner{}},
	} {
		if got := requiredVersion(reflect.ValueOf(c)); got != want {
			t.Errorf("%+v is of version %d, want %d", c, got, want)
		}
	}
	if got := (Command{Submit: &Submit{Job: Job{Pack: "a"}}}).Since(); got != 1 {
		t.Errorf("a submission asks for version %d", got)
	}
}

// A field that an older job manager would pass over says since when it is there: the list has
// those that the previous release knows.
func TestNewFieldsSaySince(t *testing.T) {
	const list = "testdata/fields.txt"
	b, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	first := strings.Fields(string(b))
	for _, f := range fieldsOf(reflect.TypeFor[Command](), map[reflect.Type]bool{}) {
		if !slices.Contains(first, listedAs.Replace(f)) {
			t.Errorf("%s is new in the entries of the log: give it the tag since with the newest version of control.Speaks", f)
		}
	}
}

// listedAs gives the types of package model the names of their aliases, which the list uses.
var listedAs = strings.NewReplacer("model.Checkpoint", "checkpoint.", "model.Ref.", "checkpoint.Ref.",
	"model.JobOptions.", "fsm.Options.", "model.", "fsm.")

// fieldsOf returns all fields without a tag that entries can have.
func fieldsOf(t reflect.Type, seen map[reflect.Type]bool) (out []string) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map || t.Kind() == reflect.Array {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct || seen[t] {
		return nil
	}
	seen[t] = true
	for i := range t.NumField() {
		if f := t.Field(i); f.IsExported() && f.Tag.Get("json") != "-" && fieldVersion(f) == 1 {
			out = append(append(out, t.String()+"."+f.Name), fieldsOf(f.Type, seen)...)
		}
	}
	return out
}
