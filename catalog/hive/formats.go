package hive

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
)

// This file reads the columns and the file format of a table from its metadata, which Hive and Spark record in
// different ways, and writes the metadata of a new table. A format or option that Weir would misread is refused.

const (
	parquetSerde = "org.apache.hadoop.hive.ql.io.parquet.serde.ParquetHiveSerDe"
	textSerde    = "org.apache.hadoop.hive.serde2.lazy.LazySimpleSerDe"
	csvSerde     = "org.apache.hadoop.hive.serde2.OpenCSVSerde"
	textInput    = "org.apache.hadoop.mapred.TextInputFormat"

	partitionProvider = "spark.sql.partitionProvider"
)

// SparkSchemaKey is the table parameter in which Spark keeps the schema as JSON.
const SparkSchemaKey = "spark.sql.sources.schema"

// CSV is the syntax of delimited text. An empty Quote or Escape means that there is none.
type CSV struct {
	Delimiter, Quote, Escape string
	Null                     *string // nil: no text is null
	EmptyIsNull              bool    // an empty cell without quotes is null too, as in Spark
	Encoding                 string  // "" for UTF-8
	HeaderLines              int
}

// SparkSchema returns the schema that Spark keeps in the parameters of a table, in pieces if it is long.
func SparkSchema(params map[string]string) string {
	schema := params[SparkSchemaKey]
	parts, _ := strconv.Atoi(params[SparkSchemaKey+".numParts"])
	for i := range min(parts, len(params)) {
		schema += params[SparkSchemaKey+".part."+strconv.Itoa(i)]
	}
	return schema
}

var boundedText = regexp.MustCompile(`\b(var)?char\(\d+\)`)

// Columns returns the columns of the files, followed by those of Keys.
func (t *Table) Columns() (fields []deltalake.Field, err error) {
	schema := &deltalake.Schema{}
	if text := SparkSchema(t.hive.StringMap(TableParameters)); text != "" {
		err = json.Unmarshal([]byte(boundedText.ReplaceAllString(text, "string")), schema)
	} else {
		var specs []string
		stored := t.hive.Child(TableStorage).Structs(StorageColumns)
		for _, c := range slices.Concat(stored, t.hive.Structs(TablePartitionKeys)) {
			name := strings.ReplaceAll(c.Str(ColumnName), "`", "``")
			specs = append(specs, "`"+name+"` "+boundedText.ReplaceAllString(c.Str(ColumnType), "string"))
		}
		schema, err = deltalake.ParseColumns(specs...)
	}
	if err != nil {
		return nil, fmt.Errorf("the columns of %s: %w", t, err)
	}
	fields = slices.DeleteFunc(slices.Clone(schema.Fields), func(f deltalake.Field) bool { return slices.Contains(t.Keys, strings.ToLower(f.Name)) })
	for _, key := range t.Keys {
		i := schema.Index(key)
		if i < 0 {
			return nil, fmt.Errorf("the schema of %s lacks its partition column %s", t, key)
		}
		fields = append(fields, schema.Fields[i])
	}
	return fields, nil
}

// ListsPartitions reports whether the metastore has the table's partitions. Otherwise readers find them by their folders.
func (t *Table) ListsPartitions() bool {
	params := t.hive.StringMap(TableParameters)
	return params[provider] == "" || params[partitionProvider] == "catalog"
}

// Provider names the format of the table, as Spark does.
func (t *Table) Provider() string { return cmp.Or(t.hive.StringMap(TableParameters)[provider], "hive") }

// Property returns a property of the table, or "".
func (t *Table) Property(name string) string { return t.hive.StringMap(TableParameters)[name] }

// Options returns those of the table's format.
func (t *Table) Options() map[string]string {
	return t.hive.Child(TableStorage).Child(StorageSerde).StringMap(SerdeParameters)
}

// WriteFormat returns parquet, csv or json for the new files of a partition. It refuses every other layout.
func (t *Table) WriteFormat(ctx context.Context, p catalog.Partition) (string, error) {
	csv, err := t.Format(ctx, p)
	buckets, _ := t.hive.Child(TableStorage)[StorageBuckets].(int32)
	if buckets > 0 || t.Property(SparkSchemaKey+".numBuckets") != "" || csv != nil && t.Property(provider) == "" {
		return "", fmt.Errorf("%s has buckets or Hive's text format, which weir sql only reads: write it with Spark", t)
	}
	return cmp.Or(strings.ToLower(t.Property(provider)), "parquet"), err
}

// BecomeDelta registers the table as a Delta table, after its folder has got a log.
func (t *Table) BecomeDelta(ctx context.Context) (err error) {
	e, hive := *t.Entry, DeltaTable(t.Entry)
	if e.Managed {
		e.Location = ""
	} else {
		hive[TableType] = "EXTERNAL_TABLE"
		hive[TableParameters] = StringMap(map[string]string{provider: "delta", "EXTERNAL": "TRUE"})
	}
	if e.Hive, err = hive.Encode(ctx); err != nil {
		return err
	}
	return t.names.Alter(ctx, e.Database, e.Name, e)
}

// Format returns the syntax of the files of a partition, or nil for Parquet and JSON. It refuses every other format.
func (t *Table) Format(ctx context.Context, p catalog.Partition) (csv *CSV, err error) {
	params, storage := t.hive.StringMap(TableParameters), t.hive.Child(TableStorage)
	if p.Format != nil && params[provider] == "" { // Spark reads all partitions of its own tables alike
		if storage, err = Decode(ctx, p.Format); err != nil {
			return nil, err
		}
	}
	serde := storage.Child(StorageSerde)
	options := serde.StringMap(SerdeParameters)
	format := cmp.Or(params["table_type"], params["storage_handler"],
		strings.ToLower(params[provider]), serde.Str(SerdeLibrary))
	switch input := storage.Str(StorageInput); {
	case strings.EqualFold(params["transactional"], "true"):
		format = "Hive ACID"
	case format == "parquet", format == parquetSerde && strings.HasSuffix(input, ".MapredParquetInputFormat"):
		return nil, nil
	case format == "json":
		return nil, checkJSON(options)
	case format == "csv":
		return sparkCSV(options)
	case (format == textSerde || format == csvSerde) && input == textInput:
		maps.Copy(options, params)
		return hiveCSV(format, options)
	case format == textSerde || format == parquetSerde:
		format = input
	}
	return nil, fmt.Errorf("weir sql reads Delta, Parquet, CSV and JSON tables, but this one has the format %s: "+
		"query it with Spark or Trino", format)
}

func unsupportedOption(name, value string) error {
	return fmt.Errorf("weir sql does not read CSV tables with the option %s = %q: use read_csv on the files", name, value)
}

func checkJSON(options map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(options)) {
		switch key, value := strings.ToLower(name), strings.ToLower(options[name]); key {
		case "path", "serialization.format", "multiline", "encoding", "compression", "ignorenullfields":
		case "partitionoverwritemode":
		default:
			if key != "mode" || value != "failfast" && value != "permissive" {
				return fmt.Errorf("weir sql does not read JSON tables with the option %s = %q: leave it out", name, options[name])
			}
		}
	}
	return nil
}

func sparkCSV(options map[string]string) (*CSV, error) {
	c := &CSV{Delimiter: ",", Quote: `"`, Escape: `\`, Null: new("")}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		value, allowed := options[name], []string(nil)
		switch strings.ToLower(name) {
		case "sep", "delimiter":
			c.Delimiter = strings.ReplaceAll(value, `\t`, "\t")
		case "quote":
			c.Quote = value
		case "escape":
			c.Escape = value
		case "nullvalue":
			c.Null, c.EmptyIsNull = &value, true
		case "header":
			allowed = []string{"false", "true"}
			c.HeaderLines = slices.Index(allowed, strings.ToLower(value))
		case "encoding", "charset":
			c.Encoding = value
		case "mode": // a malformed line fails in either
			allowed = []string{"failfast", "permissive"}
		case "path", "serialization.format", "inferschema", "multiline", "compression", "codec", "quoteall":
		case "partitionoverwritemode":
		case "ignoreleadingwhitespace", "ignoretrailingwhitespace":
			allowed = []string{"false"}
		default:
			allowed = []string{}
		}
		if allowed != nil && !slices.Contains(allowed, strings.ToLower(value)) {
			return nil, unsupportedOption(name, value)
		}
	}
	return c, nil
}

func hiveCSV(serde string, options map[string]string) (c *CSV, err error) {
	for _, only := range [][2]string{{"escape.delim", ""}, {"line.delim", "\n"}, {"skip.footer.line.count", "0"},
		{"serialization.encoding", "UTF-8"}, {"serialization.last.column.takes.rest", "false"}, {"timestamp.formats", ""}} {
		if value, ok := options[only[0]]; ok && !strings.EqualFold(value, only[1]) {
			return nil, unsupportedOption(only[0], value)
		}
	}
	if serde == csvSerde {
		c = &CSV{Delimiter: cmp.Or(options["separatorChar"], ","), Quote: cmp.Or(options["quoteChar"], `"`), Escape: cmp.Or(options["escapeChar"], `"`)}
	} else {
		c = &CSV{Delimiter: cmp.Or(options["field.delim"], options["serialization.format"], "1"), Null: new(`\N`)}
		if code, err := strconv.ParseUint(c.Delimiter, 10, 7); err == nil {
			c.Delimiter = string(rune(code))
		}
		c.Delimiter = c.Delimiter[:1] // as in Hive
		if null, ok := options["serialization.null.format"]; ok {
			c.Null = &null
		}
	}
	const header = "skip.header.line.count"
	if c.HeaderLines, err = strconv.Atoi(cmp.Or(options[header], "0")); err != nil {
		return nil, unsupportedOption(header, options[header])
	}
	return c, nil
}

// An External is a table of plain files.
type External struct {
	Format          string // parquet, csv or json
	Managed         bool   // Location is the lake's folder for the table, and is dropped with it
	Location        string
	Columns, Keys   []deltalake.Field
	Options, Params map[string]string // Spark's options of the format, and the properties of the table
}

// Entry returns the table as Spark would register it, without its name.
func (x External) Entry(ctx context.Context) (e catalog.Entry, err error) {
	columns := func(fields []deltalake.Field) List {
		out := StructList()
		for _, f := range fields {
			out.Items = append(out.Items, Struct{ColumnName: strings.ToLower(f.Name), ColumnType: TypeName(f.Type)})
		}
		return out
	}
	schema, err := json.Marshal(&deltalake.Schema{Fields: slices.Concat(x.Columns, x.Keys)})
	if err != nil {
		return e, err
	}
	params := map[string]string{}
	maps.Copy(params, x.Params)
	params[provider], params[partitionProvider], params[SparkSchemaKey] = x.Format, "catalog", string(schema)
	for i, key := range x.Keys {
		params[SparkSchemaKey+".numPartCols"] = strconv.Itoa(i + 1)
		params[SparkSchemaKey+".partCol."+strconv.Itoa(i)] = key.Name
	}
	e.Location, e.Managed = x.Location, x.Managed
	t := DeltaTable(&e)
	if !x.Managed {
		t[TableType], params["EXTERNAL"] = "EXTERNAL_TABLE", "TRUE"
	}
	t[TableParameters], t[TablePartitionKeys] = StringMap(params), columns(x.Keys)
	storage := t.Child(TableStorage)
	storage.Child(StorageSerde)[SerdeParameters] = StringMap(x.Options)
	SetLocation(t, x.Location)
	if x.Format == "parquet" {
		const classes = "org.apache.hadoop.hive.ql.io.parquet.MapredParquet"
		storage[StorageColumns] = columns(x.Columns)
		storage[StorageInput], storage[StorageOutput] = classes+"InputFormat", classes+"OutputFormat"
		storage.Child(StorageSerde)[SerdeLibrary] = parquetSerde
	}
	if _, err := (&Table{hive: t}).Format(ctx, catalog.Partition{}); err != nil {
		return e, err
	}
	e.Hive, err = t.Encode(ctx)
	return e, err
}
