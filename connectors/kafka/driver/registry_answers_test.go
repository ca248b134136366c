package driver

import (
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
)

// Only the registry's own answer that a schema does not exist makes records bad, and a schema without any of the row's
// fields gives no empty rows.
func TestRegistryAnswers(t *testing.T) {
	for format, schema := range map[string]sr.Schema{
		"avro":     {Type: sr.TypeAvro, Schema: `{"type":"record","name":"refund","fields":[{"name":"reason","type":"string"}]}`},
		"protobuf": {Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message Refund { string reason = 1; }`},
	} {
		reg := schemas(t)
		id, _, err := reg.RegisterSchema("in-value", schema)
		if err != nil {
			t.Fatal(err)
		}
		r, err := newRegistered(format, map[string]string{"schema.registry.url": reg.URL()}, reflect.TypeFor[order]())
		if err != nil {
			t.Fatal(err)
		}
		for id, want := range map[int]string{id: "none of the row's fields", 99: "is not in the registry"} {
			how, err := r.ask(t.Context(), schemaKey{uint32(id), "\x00"})
			if err != nil || how.err == nil || !strings.Contains(how.err.Error(), want) {
				t.Errorf("%s, schema %d: got %v and %v, want %q", format, id, how.err, err, want)
			}
		}
		reg.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
			http.NotFound(w, r)
			return true
		})
		if how, err := r.ask(t.Context(), schemaKey{id: uint32(id)}); err == nil {
			t.Errorf("%s: the 404 of a proxy is final: %v", format, how.err)
		}
	}
}
