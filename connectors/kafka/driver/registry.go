package driver

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// A connection with schema.registry.url has values as Confluent's clients write them:
//
//	| 0 (1) | id of the schema in the registry (4, big-endian) | Protobuf: which message | value |

// framing is how long that is up to the id.
const framing = 5

// registryTry bounds one request to the registry.
const registryTry = 10 * time.Second

// subjects are the ways to name a schema, by Confluent's words for them; record is the
// schema's own name.
var subjects = map[string]func(topic, record string) string{
	"TopicNameStrategy":       func(topic, _ string) string { return topic + "-value" },
	"RecordNameStrategy":      func(_, record string) string { return record },
	"TopicRecordNameStrategy": func(topic, record string) string { return topic + "-" + record },
}

// A registered is the codec of values whose schemas are in a registry.
type registered struct {
	*schemaCache[decoder]
	values
	id uint32 // of what is written
}

// newRegistered returns the codec for values of type t if the connection has a registry for
// them; else nil.
func newRegistered(format string, props map[string]string, t reflect.Type) (*registered, error) {
	url := props[registryURL]
	switch {
	case url == "" && format == "json-schema":
		return nil, errors.New("kafka: stream.JSONSchema needs a schema registry: set schema.registry.url of the connection, or use stream.JSON")
	case url == "" || format != "avro" && format != "protobuf" && format != "json-schema":
		return nil, nil
	}
	v, err := valuesOf(format, t)
	if err != nil {
		return nil, err
	}
	return registeredOf(v, props)
}

func registeredOf(v values, props map[string]string) (*registered, error) {
	cache, err := newSchemaCache(props, v.definition().Type, v.reader)
	return &registered{schemaCache: cache, values: v}, err
}

// errNoRegistry is the error of a format that needs a registry, which a connection lacks.
func errNoRegistry(who, connection string) error {
	return fmt.Errorf("%s: the format needs a schema registry: set %s%s=URL", who, connectionPrefix(connection), registryURL)
}

// Append implements spi.Codec.
func (r *registered) Append(dst []byte, p unsafe.Pointer) ([]byte, error) {
	return r.values.Append(binary.BigEndian.AppendUint32(append(dst, 0), r.id), p)
}

// Decode implements spi.Codec. The schema is known: see learn.
func (r *registered) Decode(src []byte, p unsafe.Pointer, a *spi.Arena) error {
	dec, value, err := r.find(src)
	if err != nil {
		return err
	}
	return dec.Decode(value, p, a)
}

// absent reports that the registry answered that there is no such thing.
func absent(err error) bool {
	var no *sr.ResponseError
	return errors.As(err, &no) && no.StatusCode == http.StatusNotFound
}

// fits asks the registry whether it would take the schema of what a sink writes.
func (r *registered) fits(ctx context.Context, clk clock.Clock, cfg *sinkConfig) error {
	if cfg.props[useLatest] == "true" {
		return r.adoptLatest(ctx, clk, cfg)
	}
	return r.offer(ctx, clk, cfg, func(ctx context.Context, subject string, schema sr.Schema) (s sr.SubjectSchema, err error) {
		if cfg.props["auto.register.schemas"] == "false" {
			return r.client.LookupSchema(ctx, subject, schema)
		}
		fit, err := r.client.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), subject, -1, schema) // verbose, or it tells no reason
		if err == nil && !fit.Is {
			err = &sr.ResponseError{StatusCode: http.StatusConflict, Message: strings.Join(append([]string{"it is not compatible with the newest there"}, fit.Messages...), ": ")}
		}
		if absent(err) { // nothing is there yet
			err = nil
		}
		return s, err
	})
}

// register puts the schema of what a sink writes into the registry, or finds it there.
func (r *registered) register(ctx context.Context, clk clock.Clock, cfg *sinkConfig) error {
	if cfg.props[useLatest] == "true" {
		return r.adoptLatest(ctx, clk, cfg)
	}
	if cfg.props["auto.register.schemas"] == "false" {
		return r.offer(ctx, clk, cfg, r.client.LookupSchema)
	}
	return r.offer(ctx, clk, cfg, func(ctx context.Context, subject string, schema sr.Schema) (sr.SubjectSchema, error) {
		s, err := r.client.CreateSchema(ctx, subject, schema)
		if no, ok := errors.AsType[*sr.ResponseError](err); ok && no.StatusCode == http.StatusConflict {
			return r.client.CreateSchema(ctx, subject, schema) // Apicurio refuses all but one of the subtasks that create a subject at once
		}
		return s, err
	})
}

func (r *registered) subject(cfg *sinkConfig) string {
	strategy := subjects[def(cfg.props["value.subject.name.strategy"], "TopicNameStrategy")]
	return def(cfg.props["value.subject.name"], strategy(cfg.topic, r.Name()))
}

func (r *registered) offer(ctx context.Context, clk clock.Clock, cfg *sinkConfig, put func(context.Context, string, sr.Schema) (sr.SubjectSchema, error)) error {
	schema := r.definition()
	subject := r.subject(cfg)
	var refused *sr.ResponseError
	err := until(ctx, clk, cfg.startup, func(ctx context.Context) (bool, error) {
		s, err := put(ctx, subject, schema)
		r.id = uint32(s.ID)
		return !errors.As(err, &refused) || refused.StatusCode >= 500 || refused.StatusCode == http.StatusTooManyRequests, err
	})
	switch {
	case err == nil:
		return nil
	case absent(err) && cfg.props[useLatest] == "true":
		return fmt.Errorf("kafka sink: subject %q of the registry %s has no schema: register one, or remove %s: %w",
			subject, r.url, useLatest, spi.ErrStop)
	case absent(err):
		return fmt.Errorf("kafka sink: the schema of %v is not in subject %q of the registry %s, and auto.register.schemas is false: register it, or drop that: %w", r.Elem(), subject, r.url, spi.ErrStop)
	case refused != nil && refused.StatusCode < 500:
		return fmt.Errorf("kafka sink: the schema registry %s refuses the schema of %v for subject %q: %w: %w", r.url, r.Elem(), subject, err, spi.ErrStop)
	}
	return fmt.Errorf("kafka sink: the schema registry %s did not answer within %v: %w", r.url, cfg.startup, err)
}
