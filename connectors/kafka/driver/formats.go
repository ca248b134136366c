package driver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/transcode"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// schemaTypes are the formats that have a schema.
var schemaTypes = map[string]sr.SchemaType{"avro": sr.TypeAvro, "protobuf": sr.TypeProtobuf, "json-schema": sr.TypeJSON}

// The headers of a spec.Record from which metadata is taken.
const (
	schemaNameHeader   = spec.SchemaHeader + "name"
	schemaIDHeader     = spec.SchemaHeader + "id"
	changeSourceHeader = spec.SchemaHeader + "source"
)

// recordFormats are the options of a source that say how its records become JSON.
type recordFormats struct {
	value, key string // among schemaTypes, or empty
	schema     string // of values that have no schema ID
	debezium   bool
}

func (f recordFormats) needsRegistry() bool { return f.key != "" || f.value != "" && f.schema == "" }

// compile returns the decoder of a schema. mark is what follows the ID in a Protobuf value.
func (f recordFormats) compile(s sr.Schema, others []transcode.Reference, mark []byte) (transcode.Decoder, error) {
	switch s.Type {
	case sr.TypeAvro:
		return transcode.Avro(s.Schema, others, f.debezium)
	case sr.TypeJSON:
		return transcode.JSONSchema(s.Schema, others)
	default:
		index, _, err := new(sr.ConfluentHeader).DecodeIndex(mark, deepest)
		if err != nil {
			return nil, err
		}
		return transcode.Protobuf(s.Schema, others, index)
	}
}

// compileGiven returns the decoder of the option schema.
func (f recordFormats) compileGiven() (transcode.Decoder, error) {
	return f.compile(sr.Schema{Schema: f.schema, Type: schemaTypes[f.value]}, nil, []byte{0})
}

// A converter turns the keys and values of records into JSON. The fetcher calls learn, and the subtask's turn convert.
type converter struct {
	values, keys *schemaCache[transcode.Decoder] // nil without a registry
	given        transcode.Decoder               // of values, in place of a registry
	changes      *transcode.Debezium             // nil unless values are change events
	buffer       []byte
}

// A converted is a record as JSON. Only types outlives the next record.
type converted struct {
	key, value []byte
	name       string // of the value's schema
	id         uint32 // of that schema; 0 if it has none
	types      []byte
	change     dataflow.ChangeKind
	source     []byte // of a change event
}

// newConverter returns nil if records stay as they are.
func newConverter(f recordFormats, props map[string]string) (c *converter, err error) {
	if f == (recordFormats{}) {
		return nil, nil
	}
	c = new(converter)
	if f.debezium {
		c.changes = new(transcode.Debezium)
	}
	if f.schema != "" {
		c.given, err = f.compileGiven()
	} else if f.value != "" {
		c.values, err = newSchemaCache(props, schemaTypes[f.value], f.compile)
	}
	if f.key != "" && err == nil {
		c.keys, err = newSchemaCache(props, schemaTypes[f.key], f.compile)
	}
	return c, err
}

func (c *converter) learn(ctx context.Context, env spi.Env, clk clock.Clock, rec *kgo.Record) {
	if c.values != nil {
		c.values.learn(ctx, env, clk, rec.Value)
	}
	if c.keys != nil {
		c.keys.learn(ctx, env, clk, rec.Key)
	}
}

func (c *converter) convert(key, value []byte) (out converted, err error) {
	out.key, err = c.convertKey(key)
	if err != nil {
		return out, fmt.Errorf("its key: %w", err)
	}
	if value == nil {
		return out, nil
	}
	decoder, event := c.given, new(transcode.Event)
	if c.values != nil {
		out.id, _ = schemaID(value)
		decoder, value, err = c.values.find(value)
	}
	if decoder != nil && err == nil {
		c.buffer, event, err = decoder.AppendJSON(c.buffer[:0], value)
		value = c.buffer
	}
	if err != nil {
		return out, err
	}
	if len(value) == 0 {
		return out, errors.New("it is empty")
	}
	out.value, out.name, out.types = value, event.Name, event.Types
	if c.changes == nil {
		return out, nil
	}
	change, err := c.changes.Read(value)
	out.value, out.types, out.change, out.source = change.Row, event.After, change.Kind, change.Source
	if change.Types != nil {
		out.types = change.Types
	}
	if change.Truncates {
		out.change = spec.Truncate
	}
	return out, err
}

// convertKey returns a key that is a string without its quotes.
func (c *converter) convertKey(key []byte) ([]byte, error) {
	if c.keys == nil || key == nil {
		return key, nil
	}
	decoder, key, err := c.keys.find(key)
	if err != nil {
		return nil, err
	}
	key, _, err = decoder.AppendJSON(nil, key)
	if err != nil || len(key) == 0 || key[0] != '"' {
		return key, err
	}
	var text string
	err = json.Unmarshal(key, &text)
	return []byte(text), err
}

// describe adds what the conversion has found to a record.
func (c *converted) describe(to *spec.Record, a *spi.Arena) {
	to.Change = cmp.Or(to.Change, c.change)
	headers := make([]spec.Header, 0, 4)
	if c.name != "" {
		headers = append(headers, spec.Header{Key: schemaNameHeader, Value: a.Bytes([]byte(c.name))})
	}
	if c.id != 0 {
		headers = append(headers, spec.Header{Key: schemaIDHeader, Value: a.Bytes(strconv.AppendUint(make([]byte, 0, 10), uint64(c.id), 10))})
	}
	if c.source != nil {
		headers = append(headers, spec.Header{Key: changeSourceHeader, Value: a.Bytes(c.source)})
	}
	to.Headers = append(to.Headers, append(headers, spec.Header{Key: spec.TypesHeader, Value: c.types})...)
}

// A Sampler reads values as a source would, whichever format they have. It is not safe for concurrent use.
type Sampler struct {
	Properties map[string]string // of the connection to the schema registry
	Debezium   bool
	Format     string // of the first value that had a schema ID, as a source's option names it

	converter converter
}

// Fetch gets the schema of a value from the registry, if it has one.
func (s *Sampler) Fetch(ctx context.Context, value []byte) error {
	id, framed := schemaID(value)
	switch {
	case !framed:
		return nil
	case s.converter.values != nil:
		return s.converter.values.fetch(ctx, value)
	case s.Properties[registryURL] == "":
		return errors.New("the value has the ID of a schema, and no schema registry is known")
	}
	cache, err := newSchemaCache(s.Properties, sr.TypeAvro, recordFormats{debezium: s.Debezium}.compile)
	if err != nil {
		return err
	}
	schema, err := cache.client.SchemaByID(ctx, int(id))
	if err != nil {
		return fmt.Errorf("schema %d: %w", id, err)
	}
	for name, kind := range schemaTypes {
		if kind == schema.Type {
			s.Format, s.converter.values, cache.kind = name, cache, kind
		}
	}
	return cache.fetch(ctx, value)
}

// Read returns a value as JSON, and the types of its schema as record.Envelope.Types has them. Fetch must come first.
func (s *Sampler) Read(value []byte) (object, types []byte, err error) {
	if s.Debezium && s.converter.changes == nil {
		s.converter.changes = new(transcode.Debezium)
	}
	c, err := s.converter.convert(nil, value)
	return c.value, c.types, err
}
