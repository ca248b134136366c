package streaming

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// schemaFormats has the Kafka connector's name for each format that has a schema.
var schemaFormats = map[string]string{
	"avro-confluent": "avro", "debezium-avro-confluent": "avro", "protobuf-confluent": "protobuf", "json-confluent": "json-schema",
	"avro": "avro", "protobuf": "protobuf",
}

// registryProperties are the options of such a format, with the client properties that they set.
var registryProperties = [][2]string{
	{"url", "schema.registry.url"}, {"schema-registry.url", "schema.registry.url"},
	{"basic-auth.user-info", "basic.auth.user.info"}, {"basic-auth.credentials-source", "basic.auth.credentials.source"},
	{"bearer-auth.token", "bearer.auth.token"}, {"bearer-auth.credentials-source", "bearer.auth.credentials.source"},
	{"ssl.truststore.location", "schema.registry.ssl.ca.location"},
	{"ssl.keystore.location", "schema.registry.ssl.certificate.location"},
	{"ssl.truststore.password", "schema.registry.ssl.truststore.password"},
	{"ssl.keystore.password", "schema.registry.ssl.keystore.password"},
	{"subject", "value.subject.name"}, {"schema-registry.subject", "value.subject.name"},
}

// registryClient matches the client properties that concern the registry.
var registryClient = regexp.MustCompile(`^(schema\.registry|(basic|bearer)\.auth|auto\.register|use\.latest|value\.subject)\.`)

// readSchemaFormat takes the options of one of schemaFormats, and makes f the format of the records' dead letters.
func (e *endpoint) readSchemaFormat(prefix string, f *plan.Format, named *syntax.Option) {
	option := "format"
	if strings.HasPrefix(prefix, "key.") {
		option = "key_format"
	}
	f.Name = record.JSON
	if named.Value == "debezium-avro-confluent" {
		f.Name = record.Debezium
		e.readDebezium(prefix, f)
	}
	var schema *syntax.Option
	bare := !strings.HasSuffix(named.Value, "-confluent")
	if bare {
		schema = e.take(prefix + "schema")
	} else {
		e.readRegistry(prefix)
	}
	if !bare && option == "format" && schemaFormats[named.Value] == "avro" {
		e.readAvroSchema(prefix + "schema")
	}
	switch {
	case !e.kafka:
		e.reject(named, errors.New("only the connectors kafka and upsert-kafka have that format"))
	case e.writes && (named.Value != "avro-confluent" || option != "format"):
		e.reject(named, errors.New("that format is only read here: keys and values are written as json, csv or raw, and values also as avro-confluent"))
	case bare && (schema == nil || option != "format"):
		e.reject(named, errors.New("use '"+named.Value+"-confluent' with a schema registry, or give the schema of the values in '"+named.Value+".schema'"))
	case bare:
		e.set(e.values, "schema", schema, schema.Value)
		fallthrough
	default:
		e.set(e.values, option, named, schemaFormats[named.Value])
	}
	if e.writes && option == "format" { // the connector encodes the columns itself
		var names []string
		for _, field := range f.Fields {
			names = append(names, field.Name)
		}
		e.set(e.values, "value_columns", nil, names...)
		f.Fields = nil
	}
}

func (e *endpoint) readRegistry(prefix string) {
	all := slices.Clone(registryProperties)
	for _, o := range e.unread { // Flink passes these to the registry's client
		if name, ok := strings.CutPrefix(o.Key, prefix+"properties."); ok && registryClient.MatchString(name) {
			all = append(all, [2]string{"properties." + name, name})
		}
	}
	for _, p := range all {
		o, path := e.take(prefix+p[0]), "properties."+p[1]
		switch other := e.from[path]; {
		case o == nil, !e.writes && producerProperties.MatchString(path):
		case other == nil:
			e.set(e.values, path, o, e.valueOf(spec.Option{Secret: true}, o)...)
		case other.Value != o.Value:
			e.fail(o, "a table has one schema registry: give '%s' the value of '%s'", o.Key, other.Key)
		}
	}
}

// readAvroSchema takes the option with the Avro schema that records are resolved to, or written in.
func (e *endpoint) readAvroSchema(key string) {
	switch o := e.take(key); {
	case o == nil:
	case e.writes && e.kafka:
		e.set(e.values, "writer_schema", o, o.Value)
	case e.writes:
		e.fail(o, "a table is written with the schema of its columns: remove '%s'", key)
	default:
		e.set(e.values, "reader_schema", o, o.Value)
	}
}
