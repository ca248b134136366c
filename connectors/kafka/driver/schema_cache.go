package driver

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/formats/transcode"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// registryURL is the property that names a connection's schema registry.
const registryURL = "schema.registry.url"

func connectRegistry(props map[string]string) (*sr.Client, error) {
	conf, err := tlsConfig(props, "schema.registry.ssl.")
	if err == nil && conf.RootCAs == nil {
		conf.RootCAs, err = authorities(props, "ssl.")
	}
	if err != nil {
		return nil, err
	}
	authorize, err := authorizeRegistry(props)
	if err != nil {
		return nil, err
	}
	opts := []sr.ClientOpt{
		sr.URLs(splitURLs(registryAddresses(props))...), sr.PreReq(authorize), sr.HTTPClient(httpClient(conf)),
	}
	client, err := sr.NewClient(opts...)
	if err != nil {
		return nil, fmt.Errorf("kafka: %s %s: %w", registryURL, registryAddresses(props), err)
	}
	return client, nil
}

// A schemaCache has a decoder of the type D for each schema that was met. The fetcher adds to it, and the subtask's turn
// reads it.
type schemaCache[D any] struct {
	client  *sr.Client
	url     string
	kind    sr.SchemaType
	compile compiler[D]
	prepare func(context.Context) error // unless it is nil, it is called before compile, and its error may pass

	mu    sync.RWMutex
	known map[schemaKey]reading[D]
}

// A compiler makes the decoder of a schema. Each of others comes after those that it refers to. mark is the index of a
// Protobuf message.
type compiler[D any] = func(s sr.Schema, others []transcode.Reference, mark []byte) (D, error)

// A schemaKey is the schema of a value.
type schemaKey struct {
	id   uint32
	mark string
}

// A reading is how values of a schema are read, or why they cannot be.
type reading[D any] struct {
	dec D
	err error
}

func newSchemaCache[D any](props map[string]string, kind sr.SchemaType, compile compiler[D]) (*schemaCache[D], error) {
	client, err := connectRegistry(props)
	return &schemaCache[D]{client: client, url: registryAddresses(props), kind: kind, compile: compile, known: map[schemaKey]reading[D]{}}, err
}

func schemaID(value []byte) (id uint32, ok bool) {
	if len(value) < framing || value[0] != 0 {
		return 0, false
	}
	return binary.BigEndian.Uint32(value[1:]), true
}

// split returns the schema of a value, and the value without its framing.
func (c *schemaCache[D]) split(value []byte) (key schemaKey, rest []byte, ok bool) {
	id, ok := schemaID(value)
	if !ok {
		return key, nil, false
	}
	rest, n := value[framing:], 0
	if c.kind == sr.TypeProtobuf {
		n = indexLength(rest)
	}
	if n < 0 {
		return key, nil, false
	}
	return schemaKey{id, string(rest[:n])}, rest[n:], true
}

func (c *schemaCache[D]) lookup(key schemaKey) (reading[D], bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	how, ok := c.known[key]
	return how, ok
}

// find returns the decoder of a value that was passed to learn, and what that decodes.
func (c *schemaCache[D]) find(value []byte) (dec D, rest []byte, err error) {
	key, rest, ok := c.split(value)
	if !ok {
		return dec, nil, errors.New("it does not begin with the id of a schema, as values behind a schema registry do")
	}
	how, ok := c.lookup(key)
	if !ok {
		return dec, nil, errClosed
	}
	return how.dec, rest, how.err
}

// learn fetches the schema of a value for as long as it takes: an unavailable registry makes no record a bad one.
func (c *schemaCache[D]) learn(ctx context.Context, env spi.Env, clk clock.Clock, value []byte) {
	for told := false; ; told = true {
		err := c.fetch(ctx, value)
		if err != nil || told { // most calls find the schema in the cache
			env.Requests.Report("the schema registry", err)
		}
		if err == nil || ctx.Err() != nil {
			return
		}
		if !told {
			id, _ := schemaID(value)
			env.Log.Warn("kafka source: rows wait for the schema registry", "url", c.url, "schema", id, "error", err)
		}
		if clock.Sleep(ctx, clk, time.Second) != nil {
			return
		}
	}
}

// fetch asks the registry once for the schema of a value, unless that is known.
func (c *schemaCache[D]) fetch(ctx context.Context, value []byte) error {
	key, _, framed := c.split(value)
	if _, known := c.lookup(key); known || !framed {
		return nil
	}
	how, err := c.ask(ctx, key)
	if err == nil {
		c.mu.Lock()
		c.known[key] = how
		c.mu.Unlock()
	}
	return err
}

// ask returns how to read a schema; its error may pass.
func (c *schemaCache[D]) ask(ctx context.Context, key schemaKey) (how reading[D], err error) {
	id := int(key.id)
	s, err := c.client.SchemaByID(ctx, id)
	if no, ok := errors.AsType[*sr.ResponseError](err); ok && no.ErrorCode/100 == http.StatusNotFound { // a plain 404 comes from a proxy or a wrong URL
		return reading[D]{err: fmt.Errorf("its schema %d is not in the registry %s", id, c.url)}, nil
	}
	if err != nil {
		return how, err
	}
	if want := c.kind; s.Type != want {
		return reading[D]{err: fmt.Errorf("its schema %d in the registry is of type %v, not %v", id, s.Type, want)}, nil
	}
	others, err := c.others(ctx, s.References, map[string]bool{})
	if err == nil && c.prepare != nil {
		err = c.prepare(ctx)
	}
	if err != nil {
		return how, err
	}
	how.dec, err = c.compile(s, others, []byte(key.mark))
	if err != nil {
		how.err = fmt.Errorf("its schema %d in the registry does not fit: %w", id, err)
	}
	return how, nil
}

// others returns the schemas that references name, each behind those that it refers to.
func (c *schemaCache[D]) others(ctx context.Context, refs []sr.SchemaReference, seen map[string]bool) (all []transcode.Reference, err error) {
	for _, ref := range refs {
		if seen[ref.Name] {
			continue
		}
		seen[ref.Name] = true
		s, err := c.client.SchemaByVersion(ctx, ref.Subject, ref.Version)
		if err != nil {
			return nil, err
		}
		before, err := c.others(ctx, s.References, seen)
		if err != nil {
			return nil, err
		}
		all = append(append(all, before...), transcode.Reference{Name: ref.Name, Text: s.Schema.Schema})
	}
	return all, nil
}
