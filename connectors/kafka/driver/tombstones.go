package driver

import (
	"errors"
	"hash/crc32"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/debezium"
	"github.com/weirstream/weir/stream/spi"
)

// Debezium writes a delete as an event and then a tombstone. Compaction removes the event and keeps the tombstone, so a
// job that lags may get only that. This file gives a job exactly one event for each delete:
//
//	in the topic                  handed out
//	delete 1, tombstone 1         delete 1
//	tombstone 2                   delete 2, which has the fields of the record's key

// A tombstoneReader serves the spec.TombstoneHook. The subtask's turn owns it, but the fetcher adds to keys.
type tombstoneReader struct {
	appendKey func(dst []byte, record spi.Pointer) []byte
	converter *converter                 // may be nil
	keys      *schemaCache[writerSchema] // nil without a registry
	events    debezium.Decoder
}

// newTombstoneReader returns nil unless the job applies Debezium's events by key.
func newTombstoneReader(cfg *sourceConfig, env spi.Env, c *converter) (t *tombstoneReader, err error) {
	i := slices.IndexFunc(env.Hooks, func(h spi.Hook) bool { return h.Name == spec.TombstoneHook })
	if i < 0 || cfg.tombstones != "" {
		return nil, nil
	}
	t = &tombstoneReader{appendKey: env.Hooks[i].Bytes, converter: c}
	switch f := cfg.formats; {
	case f.key != "":
		t.keys = c.keys
	case f.needsRegistry(): // Kafka Connect usually has one converter for keys and values
		t.keys, err = newSchemaCache(cfg.props, schemaTypes[f.value], f.compiler(new(avro.Definition)))
	}
	return t, err
}

// deletedBy returns the value of split.deleted after a record. rest are the fetched records that follow it. The event
// is parsed only if a tombstone may come next.
func (t *tombstoneReader) deletedBy(rec *kgo.Record, rest []*kgo.Record) uint32 {
	if rec.Value == nil || len(rest) > 0 && rest[0].Value != nil && !rest[0].Attrs.IsControl() {
		return 0
	}
	message, err := debezium.Value{JSON: rec.Value}, error(nil)
	if c := t.converter; c != nil {
		message, err = openValue(c.values, c.given, rec.Value)
	}
	if err != nil {
		return 0
	}
	if e, err := t.events.Parse(message); err != nil || e.Kind != dataflow.Delete {
		return 0
	}
	return keySum(rec.Key)
}

// keySum is never 0.
func keySum(key []byte) uint32 { return max(crc32.ChecksumIEEE(key), 1) }

// openValue reads data with its schema from a cache, or with a given one if the cache is nil.
func openValue(cache *schemaCache[writerSchema], schema writerSchema, data []byte) (v debezium.Value, err error) {
	if cache != nil {
		schema, data, err = cache.find(data)
	}
	switch {
	case err != nil:
	case schema.avro != nil:
		v.Avro, err = schema.avro.Open(data)
	case schema.json != nil:
		v.JSON, _, err = schema.json.AppendJSON(nil, data)
	default:
		v.JSON = data
	}
	return v, err
}

// deleteOf returns the event, in JSON, that deletes the row of a key.
func (t *tombstoneReader) deleteOf(key []byte) (event []byte, ok bool) {
	if _, framed := schemaID(key); framed && t.keys != nil {
		v, err := openValue(t.keys, writerSchema{}, key)
		if err == nil && v.Avro.Type != nil {
			v.JSON, err = v.Avro.AppendJSON(nil, nil)
		}
		if err == nil {
			key = v.JSON
		}
	}
	return debezium.DeleteOf(t.appendKey(nil, spi.Pointer(&spec.Record{Key: key})))
}

var errTombstoneKey = errors.New("it is a tombstone whose delete event compaction may have removed, and its key " +
	"does not name the fields of the row: declare the format of the key")

// replaceTombstone gives a tombstone its delete event as the value, and reports whether it has. deleted and next are
// those of its split before it.
func (r *reader) replaceTombstone(
	rec *kgo.Record, s *split, deleted uint32, next int64, bad *[]spi.Rejected,
) (replaced bool, err error) {
	if rec.Key != nil && keySum(rec.Key) != deleted {
		if rec.Value, replaced = r.row.tombstones.deleteOf(rec.Key); replaced {
			return true, nil
		}
		// Without a gap in the offsets, the job has got the event. And one that has read nothing has no row.
		if rec.Offset > next && next > valueOr(s.first, 0) {
			return false, r.reject(rec, errTombstoneKey, bad)
		}
	}
	r.env.Count("tombstones_total", 1)
	return false, nil
}
