package streaming

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// legacyConnector is the option that named the connector up to Flink 1.10.
const legacyConnector = "connector.type"

var (
	// legacyNames gives the options of that time their later names.
	legacyNames = strings.NewReplacer(
		legacyConnector, "connector",
		"connector.startup-", "scan.startup.",
		"connector.specific-offsets", "scan.startup.specific-offsets",
		"connector.sink-partitioner", "sink.partitioner",
		"connector.table", "table-name",
		"connector.read.", "scan.",
		"connector.write.flush.", "sink.buffer-flush.",
		"connector.write.", "sink.",
		"connector.key-delimiter", "document-id.key-delimiter",
		"connector.flush-on-checkpoint", "sink.flush-on-checkpoint",
		"connector.bulk-flush.", "sink.bulk-flush.",
		"connector.connection-", "connection.",
		"connector.", "",
		"format.type", "format",
		"format.avro-schema", "avro.schema",
	)
	// legacyImplied matches the options that follow from the declaration and the query, or belong to another option.
	legacyImplied = regexp.MustCompile(`^(update-mode|\w+\.property-version|format\.(derive-schema|fields\.\d+\..*type)|` +
		`connector\.(version|properties\.\d+\.value|hosts\.0\.(port|protocol)))$`)
	legacyIgnored = regexp.MustCompile(`^(format\.(json-)?schema|connector\.(key-null-literal|hosts\.[1-9].*))$`)
	legacyEntry   = regexp.MustCompile(`^(connector\.properties|format\.fields)\.(\d+)\.(?:key|name)$`)
)

// modernOptions returns the options of a table that has legacyConnector, as Flink has spelled them since 1.11.
func (c *compiler) modernOptions(s *syntax.DeclareTable) (all []*syntax.Option) {
	value := func(key string) string { return cmp.Or(optionOf(s.Options, key), new(syntax.Option)).Value }
	for _, old := range s.Options {
		o := *old
		o.Key = legacyNames.Replace(o.Key)
		switch entry := legacyEntry.FindStringSubmatch(old.Key); {
		case legacyImplied.MatchString(old.Key), o.Key == "format.line-delimiter" && (o.Value == "\n" || o.Value == `\n`):
			continue
		case legacyIgnored.MatchString(old.Key):
			c.warn(old, "the option '%s' is ignored", old.Key)
			continue
		case entry != nil && entry[1] == "format.fields":
			i, err := strconv.Atoi(entry[2])
			if err != nil || i >= len(s.Columns) || !strings.EqualFold(s.Columns[i].Name.Name, o.Value) {
				c.fail(old, BadOption, "the fields of a format are the table's columns: declare %s at this position", o.Value)
			}
			continue
		case entry != nil:
			o.Key, o.Value = "properties."+o.Value, value(strings.TrimSuffix(old.Key, "key")+"value")
		case o.Key == "hosts.0.hostname":
			o.Key, o.Value = "hosts", value("connector.hosts.0.protocol")+"://"+o.Value+":"+value("connector.hosts.0.port")
		case o.Key == "connector" && o.Value == "elasticsearch":
			o.Value += "-" + cmp.Or(value("connector.version"), "7")
		case strings.HasPrefix(o.Key, "format."):
			o.Key = value("format.type") + strings.TrimPrefix(o.Key, "format")
		}
		all = append(all, &o)
	}
	return all
}

// keyOfQuery returns the columns of a sink that get the key of a query, or nil if the query selects no whole key.
func keyOfQuery(rows *relation, targets []string) (key []string) {
	missing := slices.Clone(rows.node.Key)
	for i, col := range rows.columns {
		if k := slices.Index(missing, col.field); k >= 0 {
			key, missing = append(key, targets[i]), slices.Delete(missing, k, k+1)
		}
	}
	if len(missing) > 0 {
		return nil
	}
	return key
}
