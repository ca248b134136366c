package driver

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/debezium"
	untyped "github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/transcode"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// A converter finds the schemas of keys and values, and unwraps change events. For flows and SQL jobs an Avro value stays
// as it is, with a header that describes it. All else becomes JSON. The fetcher calls learn, and the subtask's turn convert.
type converter struct {
	values, keys *schemaCache[writerSchema] // nil without a registry
	given        writerSchema               // of values, in place of a registry
	changes      *debezium.Decoder          // nil unless values are change events

	keepsAvro              bool
	wantsJSON, wantsSource bool // as metadata of a value that stays Avro

	described map[*avro.Type][]spec.Header // the records of a type share these
	buffer    []byte
}

// newConverter returns nil if records stay as they are.
func newConverter(cfg *sourceConfig, env spi.Env) (c *converter, err error) {
	f := cfg.formats
	if f == (recordFormats{}) {
		return nil, nil
	}
	c = &converter{
		keepsAvro: env.Elem == spec.RecordType,
		wantsJSON: spec.HasHook(env, spec.MetadataHook+"value"),
		wantsSource: spec.HasHook(env, spec.MetadataHook+spec.ChangeSource) ||
			spec.HasHook(env, spec.MetadataHook+spec.CommitTime),
	}
	if f.debezium {
		c.changes = new(debezium.Decoder)
	}
	if f.schema != "" {
		c.given, err = f.compileGiven()
	} else if f.value != "" {
		c.values, err = f.valueSchemas(cfg.props, cfg.topics)
	}
	if f.key != "" && err == nil {
		c.keys, err = newSchemaCache(cfg.props, schemaTypes[f.key], f.compiler(new(avro.Definition)))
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

// convert sets the Key and the Value of a record, which are valid until the next call, and its Change and Headers.
func (c *converter) convert(key, value []byte, isJSON bool, to *spec.Record, a *spi.Arena) error {
	if value != nil {
		if err := c.convertValue(value, isJSON, to, a); err != nil {
			return err
		}
	}
	to.Key = key
	if c.keys == nil || key == nil {
		return nil
	}
	if err := c.convertKey(to, a); err != nil {
		return fmt.Errorf("its key: %w", err)
	}
	return nil
}

func addHeader(to *spec.Record, name string, value []byte) {
	to.Headers = append(to.Headers, spec.Header{Key: name, Value: value})
}

// schemaHeaders returns the headers that all values of a schema have. id is 0 without a registry.
func schemaHeaders(name string, id uint32, types []byte) []spec.Header {
	r := spec.Record{Headers: make([]spec.Header, 0, 4)}
	if name != "" {
		addHeader(&r, schemaNameHeader, []byte(name))
	}
	if id != 0 {
		addHeader(&r, schemaIDHeader, strconv.AppendUint(nil, uint64(id), 10))
	}
	addHeader(&r, spec.TypesHeader, types)
	return r.Headers
}

// avroHeaders returns the schemaHeaders of a type, followed by spec.AvroHeader. Appending to the result copies it.
func (c *converter) avroHeaders(t *avro.Type, name string, id uint32, added string) []spec.Header {
	headers := c.described[t]
	if headers == nil {
		own := spec.Header{Key: spec.AvroHeader, Value: t.Describe(added)}
		headers = slices.Clip(append(schemaHeaders(name, id, t.FieldTypes()), own))
		if c.described == nil {
			c.described = map[*avro.Type][]spec.Header{}
		}
		c.described[t] = headers
	}
	return headers
}

// setJSON replaces the Avro value of a record, whose last header is spec.AvroHeader.
func setJSON(to *spec.Record, text []byte) {
	to.Value, to.Headers = text, slices.Clip(to.Headers[:len(to.Headers)-1])
}

func (c *converter) convertValue(value []byte, isJSON bool, to *spec.Record, a *spi.Arena) (err error) {
	schema, id, event := c.given, uint32(0), &transcode.Event{}
	if isJSON {
		schema = writerSchema{}
	} else if c.values != nil {
		id, _ = schemaID(value)
		schema, value, err = c.values.find(value)
	}
	switch {
	case err != nil:
	case schema.avro != nil:
		return c.convertAvro(schema.avro, id, value, to, a)
	case schema.json != nil:
		c.buffer, event, err = schema.json.AppendJSON(c.buffer[:0], value)
		value = c.buffer
	}
	switch {
	case err != nil:
		return err
	case len(value) == 0:
		return errors.New("it is empty")
	case c.changes == nil:
		to.Value, to.Headers = value, schemaHeaders(event.Name, id, event.Types)
		return nil
	}
	e, err := c.changes.Parse(debezium.Value{JSON: value})
	if err != nil {
		return err
	}
	types := e.Newest().Row.Types()
	if types == nil {
		types = event.After
	}
	to.Headers = schemaHeaders(event.Name, id, types)
	return c.flatten(&e, to, a)
}

// flatten makes a record the JSON of an event's row.
func (c *converter) flatten(e *debezium.Event, to *spec.Record, a *spi.Arena) (err error) {
	to.Change = e.Kind
	if e.Truncates {
		to.Change = spec.Truncate
	}
	addSource(e, to, a)
	to.Value, err = c.changes.Flatten(e)
	return err
}

func addSource(e *debezium.Event, to *spec.Record, a *spi.Arena) {
	if source := e.Source(); source != nil {
		addHeader(to, spec.ChangeSourceHeader, a.Bytes(source))
	}
}

func (c *converter) convertAvro(schema *avro.Schema, id uint32, data []byte, to *spec.Record, a *spi.Arena) error {
	v, err := schema.Open(data)
	switch {
	case err != nil:
		return err
	case c.changes != nil:
		return c.convertAvroEvent(v, id, to, a)
	}
	to.Value, to.Headers = v.Data, c.avroHeaders(v.Type, v.Type.Name(), id, "")
	if c.keepsAvro && !c.wantsJSON {
		return nil
	}
	c.buffer, err = v.AppendJSON(c.buffer[:0], nil)
	if c.keepsAvro {
		addHeader(to, jsonHeader, a.Bytes(c.buffer))
	} else {
		setJSON(to, c.buffer)
	}
	return err
}

func (c *converter) convertAvroEvent(v avro.Value, id uint32, to *spec.Record, a *spi.Arena) error {
	e, err := c.changes.Parse(debezium.Value{Avro: v})
	switch {
	case err != nil:
		return err
	case e.Truncates:
		to.Headers = schemaHeaders(v.Type.Name(), id, nil)
		return c.flatten(&e, to, a)
	}
	row := e.Newest().Row.Avro
	to.Headers = c.avroHeaders(row.Type, v.Type.Name(), id, untyped.KindField)
	if !c.keepsAvro || !debezium.Intact(row) {
		setJSON(to, nil)
		return c.flatten(&e, to, a)
	}
	if c.wantsJSON {
		err = c.flatten(&e, to, a)
		addHeader(to, jsonHeader, a.Bytes(to.Value))
	} else if c.wantsSource {
		addSource(&e, to, a)
	}
	c.buffer = row.AppendWith(c.buffer[:0], e.Kind.String())
	to.Value, to.Change = c.buffer, e.Kind
	return err
}

// convertKey makes the Key JSON. A string loses its quotes.
func (c *converter) convertKey(to *spec.Record, a *spi.Arena) error {
	schema, data, err := c.keys.find(to.Key)
	switch {
	case err != nil:
	case schema.avro != nil:
		to.Key, err = c.avroKey(schema.avro, data, to, a)
	default:
		to.Key, _, err = schema.json.AppendJSON(nil, data)
	}
	if err != nil || !bytes.HasPrefix(to.Key, []byte(`"`)) {
		return err
	}
	var text string
	err = json.Unmarshal(to.Key, &text)
	to.Key = []byte(text)
	return err
}

func (c *converter) avroKey(schema *avro.Schema, data []byte, to *spec.Record, a *spi.Arena) ([]byte, error) {
	v, err := schema.Open(data)
	if err != nil {
		return nil, err
	}
	if c.keepsAvro && v.IsRecord() {
		headers := c.avroHeaders(v.Type, "", 0, "")
		addHeader(to, spec.AvroKeyTypeHeader, headers[len(headers)-1].Value)
		addHeader(to, spec.AvroKeyHeader, a.Bytes(v.Data))
	}
	return v.AppendJSON(nil, nil)
}
