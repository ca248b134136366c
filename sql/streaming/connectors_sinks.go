package streaming

import (
	"errors"
	"net/url"
	"regexp"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

var searchFlavor = flavor{connector: "opensearch", tuning: []string{
	"sink.bulk-flush.", "sink.flush-on-checkpoint", "sink.delivery-guarantee", "connection.max-retry-timeout",
	"connection.request-timeout", "connection.timeout", "socket.timeout",
}}

// translateSearch takes Flink's options of an Elasticsearch or OpenSearch table.
func (e *endpoint) translateSearch(t *table) {
	if t.connector == "opensearch" && optionOf(e.unread, "hosts") == nil { // it has Weir's options
		return
	}
	e.move("username", "user")
	e.choice("format", "json")
	e.choice("allow-insecure", "false")
	e.choice("failure-handler", "fail", "retry-rejected", "retry_rejected")
	e.flag("json.ignore-parse-errors") // nothing is parsed
	e.flag("json.fail-on-missing-field")
	e.documentTimes = e.choice("json.timestamp-format.standard", "SQL", "ISO-8601")
	hosts, index := e.require("hosts"), e.require("index")
	if strings.Contains(index.Value, "{") {
		e.reject(index, errors.New("a dynamic index is not supported: name one index or an alias"))
	}
	path := []string{e.text("connection.path-prefix", "")}
	if kind := e.text("document-type", "_doc"); t.connector == "elasticsearch-6" { // its bulk requests need a type
		path = append(path, index.Value, kind)
	}
	address, err := url.JoinPath(e.firstHost(hosts, e.valueOf(spec.Option{}, hosts)[0]), path...)
	if err != nil || strings.Contains(hosts.Value, "@") {
		e.fail(hosts, "'hosts' needs a URL such as http://HOST:9200, with the login in 'username' and 'password'")
	}
	e.set(e.values, "url", hosts, address)
	e.set(e.values, "index", index, index.Value)
	switch o := e.take("document-id.key-delimiter"); {
	case o == nil, len(t.Key) < 2:
	case o.Value == "":
		e.fail(o, "without a delimiter, two keys could have one document ID: give '%s' a value", o.Key)
	default:
		e.set(e.values, "id_separator", o, o.Value)
	}
}

// inDocument returns a value as Flink writes it into a document, where the index's mapping expects a timestamp in
// that form.
func (c *compiler) inDocument(at syntax.Node, to *sink, f column.Field, value *expr.Expr) *expr.Expr {
	if to.documentTimes == "" || !isTimestamp(f.Type) {
		return value
	}
	text, recorded := "CAST(a AS STRING)", to.table.recorded
	if to.documentTimes != "SQL" {
		text = "replace(" + text + ", ' ', 'T')"
	}
	if recorded[column.FieldIndex(recorded, f.Name)].Type.Kind == column.KindTimestamp {
		text += " || 'Z'"
	}
	written := c.formula(at, text, &plan.Node{Schema: to.schema}, f.Name)
	return plan.Substitute(written, func(string) *expr.Expr { return value })
}

var partitionColumn = regexp.MustCompile(`\$(\w+)`)

// translateCommit takes the options by which a filesystem table marks its partitions as complete.
func (e *endpoint) translateCommit(t *table, sink bool) {
	const commit, extractor = "sink.partition-commit.", "partition.time-extractor."
	e.choice("partition.default-name", "__HIVE_DEFAULT_PARTITION__")
	if t.Syntax.PartitionBy == nil || optionOf(e.unread, commit+"policy.kind") == nil { // Flink commits nothing then
		e.ignore(commit, extractor)
		return
	}
	e.choice(commit+"policy.kind", "success-file")
	e.choice(extractor+"kind", "default")
	e.choice(extractor+"timestamp-formatter", "yyyy-MM-dd HH:mm:ss", "yyyy-MM-dd HH:mm", "yyyy-MM-dd")
	pattern := e.text(extractor+"timestamp-pattern", "$"+t.Syntax.PartitionBy[0].Name)
	options := map[string]string{
		"success_file":  e.text(commit+"success-file.name", "_SUCCESS"),
		"success_delay": e.duration(commit+"delay", 0).String(),
		"success_time":  partitionColumn.ReplaceAllString(pattern, "{$1}"),
		"time_zone":     e.text(commit+"watermark-time-zone", "UTC"),
	}
	if e.choice(commit+"trigger", "process-time", "partition-time") == "process-time" {
		options["success_time"] = "clock"
		delete(options, "time_zone")
	}
	for name, value := range options {
		if sink {
			e.set(e.values, name, nil, value)
		}
	}
}

// staticPartitions returns the values in the PARTITION clause of an INSERT, by the names of their columns.
func (c *compiler) staticPartitions(s *syntax.Insert, to *sink) map[string]*expr.Expr {
	values, none := map[string]*expr.Expr{}, new(column.Schema)
	for _, p := range s.Partition {
		if !column.ContainsFold(syntax.Names(to.table.Syntax.PartitionBy), p.Column.String()) {
			c.refuse(p, "%s is not declared with PARTITIONED BY (%s): select the value like the others", s.Table, p.Column)
		}
		if p.Value == nil { // the query has it
			continue
		}
		f, value := to.schema.Fields[to.schema.Index(p.Column.String())], c.rowValue(p.Value, none)
		if values[f.Name] != nil {
			c.fail(p, syntax.Duplicate, "the column %s gets two values", f.Name)
		}
		value, err := c.scope.Convert(p, value, c.typeOf(p, value, none), f.Type)
		c.check(p, err)
		values[f.Name] = value
	}
	return values
}
