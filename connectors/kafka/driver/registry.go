package driver

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/webclient"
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
	client *sr.Client
	url    string
	values
	id uint32 // of what is written
	// known has the schemas that were met in what is read. The fetcher adds to it, the
	// subtask's turn reads it.
	known atomic.Pointer[map[schemaKey]reading]
}

// A schemaKey is the schema of a value.
type schemaKey struct {
	id   uint32
	mark string
}

// A reading is how values of a schema are read, or why they cannot be.
type reading struct {
	dec decoder
	err error
}

// newRegistered returns the codec for values of type t if the connection has a registry for
// them; else nil.
func newRegistered(format string, props map[string]string, t reflect.Type) (*registered, error) {
	url := props["schema.registry.url"]
	switch {
	case url == "" && format == "json-schema":
		return nil, errors.New("kafka: stream.JSONSchema needs a schema registry: set schema.registry.url of the connection, or use stream.JSON")
	case url == "" || format != "avro" && format != "protobuf" && format != "json-schema":
		return nil, nil
	}
	conf, err := trust(props["ssl.ca.location"])
	if err != nil {
		return nil, err
	}
	// It is asked too rarely to keep connections for.
	over := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: conf, DisableKeepAlives: true}
	opts := []sr.ClientOpt{sr.URLs(strings.Split(strings.ReplaceAll(url, " ", ""), ",")...), sr.HTTPClient(&http.Client{Timeout: registryTry, Transport: over, CheckRedirect: webclient.CheckRedirect})}
	if user, pass, ok := strings.Cut(props["basic.auth.user.info"], ":"); ok {
		opts = append(opts, sr.BasicAuth(user, pass))
	}
	r := &registered{url: url}
	r.known.Store(&map[schemaKey]reading{})
	if r.client, err = sr.NewClient(opts...); err != nil {
		return nil, fmt.Errorf("kafka: schema.registry.url %s: %w", url, err)
	}
	r.values, err = valuesOf(format, t)
	return r, err
}

// Append implements spi.Codec.
func (r *registered) Append(dst []byte, p unsafe.Pointer) ([]byte, error) {
	return r.values.Append(binary.BigEndian.AppendUint32(append(dst, 0), r.id), p)
}

// Decode implements spi.Codec. The schema is known: see learn.
func (r *registered) Decode(src []byte, p unsafe.Pointer, a *spi.Arena) error {
	id, value, n := r.split(src)
	if n < 0 {
		return errors.New("it does not begin with the id of a schema, as values behind a schema registry do")
	}
	how := (*r.known.Load())[schemaKey{id, string(value[:n])}]
	if how.err != nil {
		return how.err
	}
	return how.dec.Decode(value[n:], p, a)
}

// split returns the id of a value's schema, what is behind that, and the length of the mark there;
// -1: there is no id.
func (r *registered) split(value []byte) (id uint32, rest []byte, mark int) {
	id, ok := schemaID(value)
	if !ok {
		return 0, nil, -1
	}
	return id, value[framing:], r.mark(value[framing:])
}

func schemaID(value []byte) (id uint32, ok bool) {
	if len(value) < framing || value[0] != 0 {
		return 0, false
	}
	return binary.BigEndian.Uint32(value[1:]), true
}

// learn asks the registry for the schemas of records that are new, for as long as it takes:
// a registry that is away makes no record a bad one.
func (r *registered) learn(ctx context.Context, env spi.Env, clk clock.Clock, recs []*kgo.Record) {
	known := *r.known.Load()
	for _, rec := range recs {
		id, value, n := r.split(rec.Value)
		if n < 0 {
			continue
		}
		if _, ok := known[schemaKey{id, string(value[:n])}]; ok {
			continue
		}
		key := schemaKey{id, string(value[:n])}
		for told := false; ; told = true {
			how, err := r.ask(ctx, key)
			if err == nil {
				known = maps.Clone(known)
				known[key] = how
				r.known.Store(&known)
				break
			}
			if !told {
				env.Log.Warn("kafka source: rows wait for the schema registry", "url", r.url, "schema", id, "error", err)
			}
			if clock.Sleep(ctx, clk, time.Second) != nil {
				return
			}
		}
	}
}

// ask returns how to read a schema; its error may pass.
func (r *registered) ask(ctx context.Context, key schemaKey) (how reading, err error) {
	id := int(key.id)
	s, err := r.client.SchemaByID(ctx, id)
	if no, ok := errors.AsType[*sr.ResponseError](err); ok && no.ErrorCode/100 == http.StatusNotFound { // a plain 404 comes from a proxy or a wrong URL
		return reading{err: fmt.Errorf("its schema %d is not in the registry %s", id, r.url)}, nil
	}
	if err != nil {
		return how, err
	}
	if want := r.definition().Type; s.Type != want {
		return reading{err: fmt.Errorf("its schema %d in the registry is of type %v, not %v", id, s.Type, want)}, nil
	}
	others, err := r.others(ctx, s.References, map[string]bool{})
	if err != nil {
		return how, err
	}
	how.dec, err = r.reader(s, others, []byte(key.mark))
	if err != nil {
		how.err = fmt.Errorf("its schema %d in the registry does not fit: %w", id, err)
	}
	return how, nil
}

// others returns the schemas that references name, each behind those that it refers to.
func (r *registered) others(ctx context.Context, refs []sr.SchemaReference, seen map[string]bool) (all []named, err error) {
	for _, ref := range refs {
		if seen[ref.Name] {
			continue
		}
		seen[ref.Name] = true
		s, err := r.client.SchemaByVersion(ctx, ref.Subject, ref.Version)
		if err != nil {
			return nil, err
		}
		before, err := r.others(ctx, s.References, seen)
		if err != nil {
			return nil, err
		}
		all = append(append(all, before...), named{ref.Name, s.Schema.Schema})
	}
	return all, nil
}

// absent reports that the registry answered that there is no such thing.
func absent(err error) bool {
	var no *sr.ResponseError
	return errors.As(err, &no) && no.StatusCode == http.StatusNotFound
}

// fits asks the registry whether it would take the schema of what a sink writes.
func (r *registered) fits(ctx context.Context, clk clock.Clock, cfg *sinkConfig) error {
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
	if cfg.props["auto.register.schemas"] == "false" {
		return r.offer(ctx, clk, cfg, r.client.LookupSchema)
	}
	return r.offer(ctx, clk, cfg, r.client.CreateSchema)
}

func (r *registered) offer(ctx context.Context, clk clock.Clock, cfg *sinkConfig, put func(context.Context, string, sr.Schema) (sr.SubjectSchema, error)) error {
	schema := r.definition()
	subject := subjects[def(cfg.props["value.subject.name.strategy"], "TopicNameStrategy")](cfg.topic, r.Name())
	var refused *sr.ResponseError
	err := until(ctx, clk, cfg.startup, func(ctx context.Context) (bool, error) {
		s, err := put(ctx, subject, schema)
		r.id = uint32(s.ID)
		return !errors.As(err, &refused) || refused.StatusCode >= 500 || refused.StatusCode == http.StatusTooManyRequests, err
	})
	switch {
	case err == nil:
		return nil
	case absent(err):
		return fmt.Errorf("kafka sink: the schema of %v is not in subject %q of the registry %s, and auto.register.schemas is false: register it, or drop that: %w", r.Elem(), subject, r.url, spi.ErrStop)
	case refused != nil && refused.StatusCode < 500:
		return fmt.Errorf("kafka sink: the schema registry %s refuses the schema of %v for subject %q: %w: %w", r.url, r.Elem(), subject, err, spi.ErrStop)
	}
	return fmt.Errorf("kafka sink: the schema registry %s did not answer within %v: %w", r.url, cfg.startup, err)
}
