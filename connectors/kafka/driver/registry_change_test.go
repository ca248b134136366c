package driver

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// realRegistry returns a client of the real registry and its address.
func realRegistry(t *testing.T) (*sr.Client, string) {
	t.Helper()
	url := testenv.Server(t, "registry", "WEIR_REGISTRY")
	return registryClient(t, url), url
}

// guard lets a subject take only schemas that fit the newest there.
func guard(t *testing.T, reg *sr.Client, subject string, level sr.CompatibilityLevel) {
	t.Helper()
	if r := reg.SetCompatibility(t.Context(), sr.SetCompatibility{Level: level}, subject); r[0].Err != nil {
		t.Fatal(r[0].Err)
	}
}

// A schema that does not fit the newest one in the registry is refused before a job starts, and
// when its sink opens: with the registry's reason, where this registry tells one.
func TestRegistryIncompatible(t *testing.T) {
	testenv.QuickPart(t, "kafka")
	reg, url := realRegistry(t)
	for format, old := range map[string]sr.Schema{
		"avro":        {Type: sr.TypeAvro, Schema: `{"type":"record","name":"order","fields":[{"name":"n","type":"string"}]}`},
		"protobuf":    {Type: sr.TypeProtobuf, Schema: "syntax = \"proto3\";\nmessage order {\n  string id = 1;\n  string at = 2;\n}\n"},
		"json-schema": {Type: sr.TypeJSON, Schema: `{"$schema":"http://json-schema.org/draft-07/schema#","type":"object","properties":{"n":{"type":"string"}}}`},
	} {
		topic := unique("orders")
		c := cluster(t, map[string]int32{topic: 1})
		if _, err := reg.CreateSchema(t.Context(), topic+"-value", old); err != nil {
			t.Fatal(format, err)
		}
		guard(t, reg, topic+"-value", sr.CompatFull)
		env := registryEnv[order](newWorld(), format, "snk", sink("topic", topic), c.ListenAddrs(), url)
		if err := (Sink{}).Probe(t.Context(), env); !errors.Is(err, spi.ErrStop) || !strings.Contains(err.Error(), "it is not compatible with the newest there") {
			t.Errorf("%s: before the job starts: got %v, want the registry's refusal", format, err)
		}
		_, err := Sink{}.OpenWriter(t.Context(), env, nil)
		if !errors.Is(err, spi.ErrStop) || !strings.Contains(err.Error(), "Incompatible artifact") {
			t.Errorf("%s: got %v, want the registry's reason and no restart", format, err)
		}
	}
}

// A field that is added flows through a source that runs, which does not know it; one that knows
// it reads old rows as well.
func TestRegistryCompatible(t *testing.T) {
	testenv.QuickPart(t, "kafka")
	reg, url := realRegistry(t)
	was := order{"old", time.Date(2026, 3, 4, 5, 6, 7, 8000, time.UTC), 7}
	type order struct {
		ID   string
		At   time.Time
		N    int64
		Note *string
	}
	for _, format := range []string{"avro", "protobuf", "json-schema"} {
		t.Run(format, func(t *testing.T) {
			topic := unique("orders")
			brokers := cluster(t, map[string]int32{topic: 1}).ListenAddrs()
			ship(t, was, format, topic, brokers, url)
			guard(t, reg, topic+"-value", sr.CompatBackward)
			w := newWorld()
			running := open(t, registryEnv[oldOrder](w, format, "src", source("topics", topic), brokers, url), nil)
			if got, bad := drain[oldOrder](t, running, w, 1); !slices.Equal(got, []oldOrder{was}) {
				t.Fatalf("got %+v, refused %v", got, bad)
			}
			note := "new"
			ship(t, order{"b", was.At, 8, &note}, format, topic, brokers, url)
			if got, bad := drain[oldOrder](t, running, w, 1); !slices.Equal(got, []oldOrder{{"b", was.At, 8}}) {
				t.Errorf("the source that runs reads %+v, refused %v", got, bad)
			}
			w = newWorld()
			r := open(t, registryEnv[order](w, format, "new", source("topics", topic, "end", "latest"), brokers, url), nil)
			got, bad := drain[order](t, r, w, -1)
			if len(got) != 2 || got[0] != (order{"old", was.At, 7, nil}) || got[1].Note == nil || *got[1].Note != note {
				t.Errorf("a new source reads %+v, refused %v", got, bad)
			}
		})
	}
}

// An oldOrder is an order where a newer one has its name.
type oldOrder = order

// ship sends a row through a sink, as a job that is submitted does.
func ship[T any](t *testing.T, row T, format, topic string, brokers []string, url string) {
	t.Helper()
	env := registryEnv[T](newWorld(), format, "snk", sink("topic", topic), brokers, url)
	if err := (Sink{}).Probe(t.Context(), env); err != nil {
		t.Fatal(err)
	}
	w := openWriter(t, env, nil)
	if n, err := w.Write(batchOf(row), 0); n != 1 || err != nil {
		t.Fatal(n, err)
	}
	commit(t, openCommitter(t, env), 1, handles(0, 1, prepare(t, w, 1)))
}
