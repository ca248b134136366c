package lifecycle

import (
	"errors"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake"
)

const testPath = "/checkpoints/orders"

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func storeOf(t *testing.T, files map[string]string) deltalake.Store {
	store := deltalake.NewMemoryStore(nil)
	for name, text := range files {
		check(t, store.Put(t.Context(), name, []byte(text)))
	}
	return store
}

func locationIn(t *testing.T, store deltalake.Store) *Location {
	t.Helper()
	l, err := OpenLocation(t.Context(), store, testPath, "orders", "")
	check(t, err)
	return l
}

const frozenID = "0a1b2c3d-0000-4000-8000-000000000001"

// frozenLocation is of version 1. Never change it.
var frozenLocation = map[string]string{
	"metadata": `{"id":"a checkpoint of Weir, not of Spark"}`,
	"_weir/stream.json": `{"version":1,"id":"` + frozenID + `","pipeline":"orders-0a1b2c3d",` +
		`"location":"/checkpoints/orders","user":"anna"}`,
	"_weir/" + frozenID + "/runs/00000000000000000009":        "an earlier run",
	"_weir/" + frozenID + "/returned/00000000000000000009-11": "",
	"_weir/" + frozenID + "/returned/00000000000000000010-13": "",
	"_weir/" + frozenID + "/started":                          "",
	"_weir/" + frozenID + "/output.json":                      `{"mode":"update","columns":["id BIGINT"]}`,
}

func TestFrozenLocation(t *testing.T) {
	l := locationIn(t, storeOf(t, frozenLocation))
	check(t, l.claim(t.Context()))
	next, err := l.cursor(t.Context())
	check(t, err)
	if l.Pipeline != "orders-0a1b2c3d" || !l.Started || next != (cursor{10, 13}) ||
		l.claimed != "runs/00000000000000000010" || l.Staging() != "_weir/"+frozenID+"/batches" {
		t.Errorf("got %+v at %+v", l, next)
	}
	check(t, l.checkOutput(t.Context(), Output{"update", []string{"id BIGINT", "added INT"}}))
	for _, changed := range []Output{{}, {"append", []string{"id BIGINT"}}, {"update", []string{"n BIGINT"}}} {
		if l.checkOutput(t.Context(), changed) == nil {
			t.Errorf("%v was accepted", changed)
		}
	}
}

func TestLocationRefusals(t *testing.T) {
	spark := func(offset string) map[string]string {
		return map[string]string{
			"commits/9": "", "commits/10": "", "commits/.11.crc": "", "offsets/10": "v1\n{}\n" + offset, "offsets/11": "",
		}
	}
	for _, tt := range []struct {
		files          map[string]string
		at, user, want string
	}{
		{frozenLocation, "/copy", "", "moved or copied"},
		{frozenLocation, testPath, "ben", "another user"},
		{files: map[string]string{identityFile: "{"}, want: "damaged"},
		{files: map[string]string{identityFile: `{"version":2}`}, want: "newer weir"},
		{files: map[string]string{"metadata": `{"id":"x"}`}, want: "committed no batch"},
		{files: spark("-"), want: "Batch 11 was begun"},
		{files: spark("-\n" + `{"a":{"0":5}}`), want: `source 2: .option("startingOffsets", '{"a":{"0":5}}')`},
		{files: spark(`{"reservoirVersion":4,"index":-1}`), want: `"startingVersion", 4`},
		{files: spark(`{"reservoirVersion":4,"index":2}`), want: "within version 4"},
		{files: spark(`{"logOffset":3}`), want: "entry 3"},
	} {
		_, err := OpenLocation(t.Context(), storeOf(t, tt.files), tt.at, "orders", tt.user)
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("got %v, want %q", err, tt.want)
		}
	}
}

func TestLocationHasOneOwner(t *testing.T) {
	store, ctx := storeOf(t, nil), t.Context()
	first, rival := locationIn(t, store), locationIn(t, store)
	check(t, first.claim(ctx))
	if err := rival.claim(ctx); !errors.Is(err, ErrFenced) {
		t.Errorf("a second identity: got %v, want %v", err, ErrFenced)
	}
	check(t, first.Check(ctx))
	second := locationIn(t, store)
	check(t, second.claim(ctx))
	check(t, second.Check(ctx))
	if err := first.advance(ctx, cursor{}, cursor{1, 2}); !errors.Is(err, ErrFenced) {
		t.Errorf("the earlier run: got %v, want %v", err, ErrFenced)
	}
}
