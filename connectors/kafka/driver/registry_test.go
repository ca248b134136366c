package driver

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linkedin/goavro/v2"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// An order is what the tests of the registry write and read.
type order struct {
	ID string
	At time.Time
	N  int64
}

func schemas(t *testing.T, opts ...srfake.Option) *srfake.Registry {
	t.Helper()
	reg := srfake.New(opts...)
	t.Cleanup(reg.Close)
	return reg
}

// everyRegistry runs a test on a registry in this process, and on the real one where
// WEIR_REGISTRY names it.
func everyRegistry(t *testing.T, test func(t *testing.T, url string, cl *sr.Client)) {
	urls := map[string]string{"fake": schemas(t, srfake.WithGlobalCompat(sr.CompatNone)).URL()}
	if url := os.Getenv("WEIR_REGISTRY"); url != "" {
		urls["real"] = url
	}
	for name, url := range urls {
		t.Run(name, func(t *testing.T) { test(t, url, registryClient(t, url)) })
	}
}

func registryClient(t *testing.T, url string) *sr.Client {
	t.Helper()
	cl, err := sr.NewClient(sr.URLs(url), sr.HTTPClient(&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}))
	if err != nil {
		t.Fatal(err)
	}
	return cl
}

// avroEnv is the environment of a connector of Avro values behind a registry.
func avroEnv[T any](w *world, operator string, c dataflow.Connector, brokers []string, url string) spi.Env {
	return registryEnv[T](w, "avro", operator, c, brokers, url)
}

func registryEnv[T any](w *world, format, operator string, c dataflow.Connector, brokers []string, url string) spi.Env {
	c.Format = format
	env := envOf[T](w, operator, 0, 1, c, brokers)
	env.Settings["connections.kafka.default.schema.registry.url"] = url
	return env
}

// What a sink writes is what others read by the schema that it registered, and what a source
// reads.
func TestRegistrySink(t *testing.T) {
	everyRegistry(t, func(t *testing.T, url string, reg *sr.Client) {
		c, wd := cluster(t, map[string]int32{"out": 1}), newWorld()
		w := openWriter(t, avroEnv[order](wd, "snk", sink(), c.ListenAddrs(), url), nil)
		row := order{"a", time.Date(2026, 3, 4, 5, 6, 7, 8000, time.UTC), 7}
		if n, err := w.Write(batchOf(row), 0); n != 1 || err != nil {
			t.Fatal(n, err)
		}
		p := prepare(t, w, 1)
		commit(t, openCommitter(t, avroEnv[order](wd, "snk", sink(), c.ListenAddrs(), url)), 1, handles(0, 1, p))
		s, err := reg.SchemaByVersion(t.Context(), "out-value", -1)
		if err != nil {
			t.Fatal(err)
		}
		cl := client(t, c.ListenAddrs(), kgo.ConsumeTopics("out"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		value := cl.PollFetches(t.Context()).Records()[0].Value
		if id, ok := schemaID(value); !ok || int(id) != s.ID {
			t.Fatalf("the value begins with %x, want schema %d", value[:framing], s.ID)
		}
		other, err := goavro.NewCodec(s.Schema.Schema)
		if err != nil {
			t.Fatal(err)
		}
		native, _, err := other.NativeFromBinary(value[framing:])
		if want := map[string]any{"id": "a", "at": row.At, "n": int64(7)}; err != nil || !reflect.DeepEqual(native, want) {
			t.Errorf("another library reads %v (%v), want %v", native, err, want)
		}
		r := open(t, avroEnv[order](wd, "src", source("topics", "out", "end", "latest"), c.ListenAddrs(), url), nil)
		if got, _ := drain[order](t, r, wd, -1); len(got) != 1 || got[0] != row {
			t.Errorf("a source reads %+v, want %+v", got, row)
		}
	})
}

// A schema that the registry refuses stops the job with the registry's own reason, and one
// that is not there does if none may be registered.
func TestRegistryRefuses(t *testing.T) {
	c, reg := cluster(t, map[string]int32{"out": 1}), schemas(t, srfake.WithGlobalCompat(sr.CompatBackward))
	reg.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodPost || !strings.HasSuffix(r.URL.Path, "/versions") {
			return false
		}
		w.WriteHeader(http.StatusConflict)
		fmt.Fprint(w, `{"error_code":409,"message":"READER_FIELD_MISSING_DEFAULT_VALUE: n"}`)
		return true
	})
	for want, options := range map[string][]string{
		`refuses the schema of driver.order for subject "out-value": READER_FIELD_MISSING_DEFAULT_VALUE: n`: nil,
		`is not in subject "out-order"`: {"auto.register.schemas", "false", "value.subject.name.strategy", "TopicRecordNameStrategy"},
	} {
		_, err := Sink{}.OpenWriter(t.Context(), avroEnv[order](newWorld(), "snk", sink(options...), c.ListenAddrs(), reg.URL()), nil)
		if !errors.Is(err, spi.ErrStop) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q and no restart", err, want)
		}
	}
}

// A source reads values of each schema that it meets, also where a schema comes up while it
// runs and the registry is away for a while. A schema that is not there, or does not fit, makes
// bad records of its values alone.
func TestRegistrySource(t *testing.T) {
	c, reg := cluster(t, map[string]int32{"in": 1}), schemas(t, srfake.WithGlobalCompat(sr.CompatNone))
	cl := client(t, c.ListenAddrs())
	put := func(schema string, row map[string]any) {
		t.Helper()
		id, _, err := reg.RegisterSchema("in-value", sr.Schema{Schema: schema, Type: sr.TypeAvro})
		if err != nil {
			t.Fatal(err)
		}
		other, err := goavro.NewCodec(schema)
		if err != nil {
			t.Fatal(err)
		}
		b, err := other.BinaryFromNative([]byte{0, 0, 0, 0, byte(id)}, row)
		if err != nil {
			t.Fatal(err)
		}
		produce(t, cl, record("in", 0, string(b)))
	}
	var refused atomic.Int32
	away := func(w http.ResponseWriter, r *http.Request) bool {
		if refused.Add(1) > 2 {
			return false
		}
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	}
	reg.Intercept(away)
	put(`{"type":"record","name":"order","fields":[{"name":"id","type":"string"}]}`, map[string]any{"id": "old"})
	w := newWorld()
	env := avroEnv[kafka.Message[order]](w, "src", source("bad_records", "dead-letter"), c.ListenAddrs(), reg.URL())
	r, err := Source{Clock: hasty{clock.Wall()}}.Open(t.Context(), env, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	got, _ := drain[kafka.Message[order]](t, r, w, 1)
	if refused.Load() <= 2 {
		t.Error("the registry was never away")
	}
	refused.Store(0)
	put(`{"type":"record","name":"order","fields":[{"name":"new","type":["null","string"]},{"name":"n","type":"int"},{"name":"id","type":"string"}]}`,
		map[string]any{"new": nil, "n": 5, "id": "new"})
	produce(t, cl, record("in", 0, "\x00\x00\x00\x01\x00x"), record("in", 0, `{"id":"json"}`))
	put(`{"type":"record","name":"order","fields":[{"name":"id","type":["null","string"]}]}`, map[string]any{"id": nil})
	more, bad := drain[kafka.Message[order]](t, r, w, 4)
	if got = append(got, more...); len(got) != 2 || got[0].Value != (order{ID: "old"}) || got[1].Value != (order{ID: "new", N: 5}) {
		t.Errorf("rows %+v", got)
	}
	for i, want := range []string{"its schema 256 is not in the registry", "it does not begin with the id of a schema", "a field that may be null is read into a pointer"} {
		if i >= len(bad) || !strings.Contains(bad[i].Error, want) {
			t.Errorf("bad record %d of %d is not refused with %q: %+v", i, len(bad), want, bad)
		}
	}
}

// JSON that a serializer for JSON Schema wrote has the id of a schema before it.
func TestRegistryJSON(t *testing.T) {
	c, w := cluster(t, map[string]int32{"in": 1}), newWorld()
	produce(t, client(t, c.ListenAddrs()), record("in", 0, "\x00\x00\x00\x00\x07{\"id\":1}"), record("in", 0, `{"id":2}`))
	r := open(t, w.env("src", 0, 1, source("end", "latest"), c.ListenAddrs()), nil)
	if got, _ := drain[event](t, r, w, -1); len(got) != 2 || got[0].ID != 1 || got[1].ID != 2 {
		t.Errorf("got %v", got)
	}
}

// Protobuf and JSON are written behind the id of their schema, Protobuf with the number of its
// message, and read so: also a message that lies within another one.
func TestRegistryFormats(t *testing.T) {
	everyRegistry(t, func(t *testing.T, url string, reg *sr.Client) {
		for format, typ := range map[string]sr.SchemaType{"protobuf": sr.TypeProtobuf, "json-schema": sr.TypeJSON} {
			topic := unique(format)
			c, wd := cluster(t, map[string]int32{topic: 1}), newWorld()
			env := registryEnv[order](wd, format, "snk", sink("topic", topic), c.ListenAddrs(), url)
			if err := (Sink{}).Probe(t.Context(), env); err != nil {
				t.Fatal(err)
			}
			w := openWriter(t, env, nil)
			row := order{"a", time.Date(2026, 3, 4, 5, 6, 7, 8000, time.UTC), 7}
			if n, err := w.Write(batchOf(row), 0); n != 1 || err != nil {
				t.Fatal(n, err)
			}
			commit(t, openCommitter(t, env), 1, handles(0, 1, prepare(t, w, 1)))
			s, err := reg.SchemaByVersion(t.Context(), topic+"-value", -1)
			if err != nil || s.Type != typ {
				t.Fatalf("the registry has %+v: %v", s, err)
			}
			want := []order{row}
			if format == "protobuf" {
				other, err := reg.CreateSchema(t.Context(), topic+"-other", sr.Schema{Type: typ, Schema: "syntax = \"proto3\";\nmessage A {}\nmessage B {\n  message C {\n    string id = 5;\n  }\n}\n"})
				if err != nil {
					t.Fatal(err)
				}
				head, err := new(sr.ConfluentHeader).AppendEncode(nil, other.ID, []int{1, 0})
				if err != nil {
					t.Fatal(err)
				}
				produce(t, client(t, c.ListenAddrs()), record(topic, 0, string(head)+"\x2a\x01b"))
				want = append(want, order{ID: "b"})
			}
			r := open(t, registryEnv[order](wd, format, "src", source("topics", topic, "end", "latest"), c.ListenAddrs(), url), nil)
			if got, bad := drain[order](t, r, wd, -1); !slices.Equal(got, want) {
				t.Errorf("%s: a source reads %+v, want %+v; refused %v", format, got, want, bad)
			}
		}
	})
}

// A topic that is missing, and a schema that the registry would not take, are found without
// changing anything.
func TestProbe(t *testing.T) {
	c, reg := cluster(t, map[string]int32{"out": 1}), schemas(t, srfake.WithGlobalCompat(sr.CompatBackward))
	reg.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if !strings.HasPrefix(r.URL.Path, "/compatibility/") {
			return false
		}
		if r.URL.Query().Get("verbose") == "true" {
			fmt.Fprint(w, `{"is_compatible":false,"messages":["READER_FIELD_MISSING_DEFAULT_VALUE: n"]}`)
		} else {
			fmt.Fprint(w, `{"is_compatible":false}`)
		}
		return true
	})
	for want, options := range map[string][]string{
		`topic "none" does not exist`: {"topic", "none"},
		`for subject "out-value": it is not compatible with the newest there: READER_FIELD_MISSING_DEFAULT_VALUE: n`: nil,
	} {
		env := avroEnv[order](newWorld(), "snk", sink(options...), c.ListenAddrs(), reg.URL())
		err := Sink{Clock: hasty{clock.Wall()}}.Probe(t.Context(), env)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if all, err := registryClient(t, reg.URL()).Subjects(t.Context()); err != nil || len(all) > 0 {
		t.Errorf("the registry has %v: %v", all, err)
	}
}

func TestSinkWritesTheSubjectsSchema(t *testing.T) {
	const schema = `{"type":"record","name":"Sale","namespace":"shop","fields":[{"name":"n","type":"int"},
		{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},
		{"name":"id","type":"string"},{"name":"shop","type":"string","default":"web"}]}`
	everyRegistry(t, func(t *testing.T, url string, reg *sr.Client) {
		c, subject := cluster(t, map[string]int32{"out": 1}), unique("sales")
		to := sink(useLatest, "true", "value.subject.name", subject)
		env := avroEnv[order](newWorld(), "snk", to, c.ListenAddrs(), url)
		stops := func(env spi.Env, want string) {
			if err := (Sink{}).Probe(t.Context(), env); !errors.Is(err, spi.ErrStop) || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %s", err, want)
			}
		}
		stops(env, "has no schema")
		s, err := reg.CreateSchema(t.Context(), subject, sr.Schema{Schema: schema})
		if err != nil {
			t.Fatal(err)
		}
		stops(avroEnv[event](newWorld(), "snk", to, c.ListenAddrs(), url), "has no field user")

		w, row := openWriter(t, env, nil), order{"a", time.UnixMilli(1234).UTC(), 7}
		if n, err := w.Write(batchOf(row), 0); n != 1 || err != nil {
			t.Fatal(n, err)
		}
		commit(t, openCommitter(t, env), 1, handles(0, 1, prepare(t, w, 1)))
		value := client(t, c.ListenAddrs(), kgo.ConsumeTopics("out")).PollFetches(t.Context()).Records()[0].Value
		other, err := goavro.NewCodec(schema)
		if err != nil {
			t.Fatal(err)
		}
		got, _, err := other.NativeFromBinary(value[framing:])
		want := map[string]any{"id": "a", "at": row.At, "n": int32(7), "shop": "web"}
		if id, _ := schemaID(value); int(id) != s.ID || !reflect.DeepEqual(got, want) {
			t.Errorf("got %v with schema %d (%v), want %v with %d", got, id, err, want, s.ID)
		}
	})
}
