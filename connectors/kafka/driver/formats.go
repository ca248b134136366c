package driver

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/debezium"
	"github.com/weirstream/weir/formats/transcode"
)

// schemaTypes are the formats that have a schema.
var schemaTypes = map[string]sr.SchemaType{"avro": sr.TypeAvro, "protobuf": sr.TypeProtobuf, "json-schema": sr.TypeJSON}

// The headers of a spec.Record from which metadata is taken.
const (
	schemaNameHeader = spec.SchemaHeader + "name"
	schemaIDHeader   = spec.SchemaHeader + "id"
	jsonHeader       = spec.SchemaHeader + "json" // of a value that stays Avro
)

// latestSchema is the value of the option reader_schema that stands for the newest schema of the topic's subject.
const latestSchema = "latest"

// recordFormats are the options of a source that say which schemas its records have.
type recordFormats struct {
	value, key string // among schemaTypes, or empty
	schema     string // of values that have no schema ID
	reader     string // the Avro schema that values are resolved to, or latestSchema, or empty
	debezium   bool
}

func (f recordFormats) needsRegistry() bool { return f.key != "" || f.value != "" && f.schema == "" }

// A writerSchema reads the values of one schema. It has one of its fields, or neither for plain JSON.
type writerSchema struct {
	avro *avro.Schema
	json transcode.Decoder
}

func definitionOf(text string, others []transcode.Reference) avro.Definition {
	d := avro.Definition{Text: text}
	for _, o := range others {
		d.References = append(d.References, o.Text)
	}
	return d
}

// compiler returns the compiler of schemas. It asks reader for the schema that Avro values are resolved to.
func (f recordFormats) compiler(reader *avro.Definition) compiler[writerSchema] {
	dialect := avro.Standard
	if f.debezium {
		dialect = avro.Debezium
	}
	return func(s sr.Schema, others []transcode.Reference, mark []byte) (w writerSchema, err error) {
		switch s.Type {
		case sr.TypeAvro:
			w.avro, err = avro.Parse(definitionOf(s.Schema, others), *reader, dialect)
		case sr.TypeJSON:
			w.json, err = transcode.JSONSchema(s.Schema, others)
		default:
			var index []int
			index, _, err = new(sr.ConfluentHeader).DecodeIndex(mark, deepest)
			if err == nil {
				w.json, err = transcode.Protobuf(s.Schema, others, index)
			}
		}
		return w, err
	}
}

// compileGiven returns the schema of the option schema.
func (f recordFormats) compileGiven() (writerSchema, error) {
	given := sr.Schema{Schema: f.schema, Type: schemaTypes[f.value]}
	return f.compiler(&avro.Definition{Text: f.reader})(given, nil, []byte{0})
}

// valueSchemas returns the cache of the schemas of a topic's values.
func (f recordFormats) valueSchemas(props map[string]string, topics []string) (*schemaCache[writerSchema], error) {
	reader := &avro.Definition{Text: f.reader} // only the fetcher uses it
	c, err := newSchemaCache(props, schemaTypes[f.value], f.compiler(reader))
	if f.reader != latestSchema {
		return c, err
	}
	if len(topics) != 1 {
		return nil, errLatestSchema
	}
	c.prepare = func(ctx context.Context) error {
		subject := topics[0] + "-value"
		s, err := c.client.SchemaByVersion(ctx, subject, -1)
		if err != nil {
			return fmt.Errorf("the latest schema of the subject %s: %w", subject, err)
		}
		others, err := c.others(ctx, s.References, map[string]bool{})
		*reader = definitionOf(s.Schema.Schema, others)
		return err
	}
	return c, err
}

var errLatestSchema = errors.New("the latest schema needs a schema registry and exactly one topic: give its text")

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
	compile := recordFormats{debezium: s.Debezium}.compiler(new(avro.Definition))
	cache, err := newSchemaCache(s.Properties, sr.TypeAvro, compile)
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
		s.converter.changes = new(debezium.Decoder)
	}
	var r spec.Record
	err = s.converter.convert(nil, value, false, &r, nil)
	return r.Value, r.Header(spec.TypesHeader), err
}
