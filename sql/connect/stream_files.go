package connect

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/pipeline"
)

var streamFileFormats = []string{"json", "csv", "parquet", "text"}

// fileStream reads JSON and CSV as lines, which from_json and from_csv parse as Spark's readers do.
func (r *request) fileStream(format, path, schema string, o ioOptions) (*streamSource, error) {
	infers, _ := r.config.get("spark.sql.streaming.schemaInference")
	if schema == "" && format != "text" && !strings.EqualFold(infers, "true") {
		return nil, wire.Errorf(wire.IllegalArgumentException, "", "Schema must be specified when creating a streaming "+
			"source DataFrame: call schema, or set spark.sql.streaming.schemaInference")
	}
	limits := r.fileLimits(o)
	batch := &wire.DataSource{Format: format, Schema: schema, Options: maps.Clone(o), Paths: []string{path}}
	files, err := frames.New(r).Relation(&wire.Relation{Read: &wire.Read{DataSource: batch}})
	if err != nil {
		return nil, err
	}
	location, err := r.jobLocation(path)
	if err != nil {
		return nil, err
	}
	root, _ := r.location(path) // jobLocation has checked it
	s := &streamSource{fields: files.Fields, description: "FileStreamSource[" + root + "]", limits: limits}
	s.options = jobOptions{"connector": "files", "watch": "1 s", "path": strings.Replace(location, root, root+"/**", 1)}
	if pattern := o.take("pathGlobFilter"); pattern != "" {
		if s.options["names"], err = pipeline.GlobExpression(pattern); err != nil {
			return nil, wire.Errorf(wire.IllegalArgumentException, "", "pathGlobFilter: %v", err)
		}
	}
	recursive, _ := o.flag("recursiveFileLookup") // the batch reader has checked the flags
	if whole, _ := o.flag("wholetext"); whole {
		return nil, wire.Unsupported("the option wholetext for a stream", "read lines, or "+wire.UseSpark)
	}
	parsed, wellFormed := dropMalformed(s.fields, format, o)
	record, where := s.fileRecord(format, parsed, o)
	s.columns += ", _path STRING METADATA FROM 'file', _path_size BIGINT METADATA FROM 'size', " +
		"_path_time TIMESTAMP METADATA FROM 'modified'"
	// The path below the root, such as /day=1/a.json. Spark reads no folders other than such partitions.
	store := storeOfURL.FindString(root)
	below := fmt.Sprintf("regexp_replace(_path, '%s(/[^/]*){%d}', '')", storeOfURL, strings.Count(root[len(store):], "/"))
	if !recursive {
		where += " AND " + below + " NOT RLIKE '/[^/=]*/'"
	}
	var items []string
	for _, f := range s.fields {
		value := "_record." + sqltext.Backticks(f.Name)
		if f.Type.Primitive() && !recursive {
			value = fmt.Sprintf(partitionOrField, jobString("/"+f.Name+"="),
				jobString("/"+regexp.QuoteMeta(f.Name)+"=([^/]*)/"), frames.NullableText(f.Type), value)
		}
		items = append(items, value+" AS "+sqltext.Backticks(f.Name))
	}
	uri := "replace(replace(IF(_path LIKE '/%', " + jobString(cmp.Or(store, "file:")) + " || _path, _path), " +
		"'s3://', 's3a://'), ' ', '%20')"
	s.query = fmt.Sprintf("SELECT %s, %s FROM (SELECT %s AS _record, regexp_extract(%s, '.*/', 0) AS _folders, "+
		"%s AS _uri, _path_size, _path_time FROM records WHERE %s) WHERE %s",
		strings.Join(items, ", "), streamFileColumns, record, below, uri, where, wellFormed)
	s.files = &frames.FileColumns{Fields: external.MetadataColumns()}
	s.fields = slices.Concat(s.fields, s.files.Fields)
	return s, o.refuseRest("a stream of files")
}

// streamFileColumns computes external.MetadataColumns.
const streamFileColumns = "regexp_replace(_uri, '^file:', 'file://') AS _file_name, named_struct('file_path', _uri, " +
	"'file_name', substring_index(_uri, '/', -1), 'file_size', _path_size, " +
	"'file_block_start', 0L, 'file_block_length', _path_size, 'file_modification_time', _path_time) " +
	"AS _metadata"

var storeOfURL = regexp.MustCompile(`^([^/]*://[^/]*)?`)

// partitionOrField takes a column from the name of a folder, if there is one. A stream may start before there is.
const partitionOrField = "IF(contains(_folders, %s), CAST(nullif(url_decode(replace(" +
	"regexp_extract(_folders, %s, 1), '+', '%%2B')), '__HIVE_DEFAULT_PARTITION__') AS %s), %s)"

// dropMalformed takes the mode DROPMALFORMED, which from_json and from_csv lack. It returns the fields to parse, and
// the condition for keeping a record.
func dropMalformed(fields []column.Field, format string, o ioOptions) (parsed []column.Field, where string) {
	byLine := (format == "json" || format == "csv") && !strings.EqualFold(o["multiline"], "true")
	if !byLine || !strings.EqualFold(o["mode"], "DROPMALFORMED") {
		return fields, "true"
	}
	o.discard("mode")
	name := cmp.Or(o["columnnameofcorruptrecord"], "_corrupt_record")
	if column.FieldIndex(fields, name) < 0 {
		fields = append(slices.Clip(fields), column.Col(name, column.Of(column.KindString)))
	}
	return fields, "_record." + sqltext.Backticks(name) + " IS NULL"
}

const notBlank = `btrim(line, ' \t') <> ''`

// recordsOfJSONLine yields the objects of an array, or else one record. Its arguments are two schemas and the options.
const recordsOfJSONLine = "explode(coalesce(IF(startswith(ltrim(line), '['), from_json(line, %s%[3]s), NULL), " +
	"array(from_json(line, %[2]s%[3]s))))"

// fileRecord declares the table for a format. It returns a struct with the fields of a record, and which records count.
func (s *streamSource) fileRecord(format string, parsed []column.Field, o ioOptions) (record, where string) {
	header, _ := o.flag("header")
	multiline, _ := o.flag("multiLine")
	o.discard("inferSchema mergeSchema") // The batch reader has applied them to the schema.
	o.renameCharset()
	s.options["encoding"] = o.take("encoding")
	schema := jobString(jobColumns(parsed))
	s.columns, s.options["format"] = "line STRING, _line BIGINT METADATA FROM 'line'", "text"
	switch {
	case format == "text":
		s.options["exact"] = "true"
		values := `regexp_replace(line, '\r$', '') AS ` + sqltext.Backticks(s.fields[0].Name)
		return "struct(" + strings.TrimSuffix(values+", "+nullColumns(s.fields[1:]), ", ") + ")", "true"
	case format == "json" && !multiline:
		list := jobString("ARRAY<" + frames.NullableText(column.StructOf(parsed...)) + ">")
		return fmt.Sprintf(recordsOfJSONLine, list, schema, optionsArgument(o)), notBlank
	case format == "csv" && !multiline:
		where = fmt.Sprintf("%s AND (_line > 1 OR %t)", notBlank, !header)
		return "from_csv(line, " + schema + optionsArgument(o) + ")", where
	case format == "csv":
		s.options["separator"], s.options["header"] = cmp.Or(o.take("sep"), o.take("delimiter"), ","), "false"
		if header { // columns count by position
			s.options["skip_lines"] = "1"
		}
		s.options["quote"], s.options["escape"] = o.take("quote"), cmp.Or(o.take("escape"), `\`)
		s.options["null_value"], s.options["decimal"] = o.take("nullValue"), "."
	}
	s.columns, s.options["format"] = jobColumns(s.fields), format
	return "struct(*)", "true"
}

// optionsArgument takes all options, for a function such as from_csv. That refuses those that it does not know.
func optionsArgument(o ioOptions) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(o)) {
		all = append(all, jobString(name), jobString(o.take(name)))
	}
	if all == nil {
		return ""
	}
	return ", map(" + strings.Join(all, ", ") + ")"
}

func (p *streamPlanner) writeFileSink(format, path string, partitions []string, o ioOptions) error {
	if !p.server.private() {
		return needsPrivate("the stream writes files")
	}
	location, err := p.jobLocation(path)
	header, headerErr := o.flag("header")
	if err := cmp.Or(err, headerErr); err != nil {
		return err
	}
	options := jobOptions{
		"connector": "files", "path": location, "format": format, "partition_by": strings.Join(partitions, ","),
		"compression":   strings.Replace(strings.ToLower(o.take("compression")), "uncompressed", "none", 1),
		"max_file_rows": o.take("maxRecordsPerFile"),
	}
	var stored, names, folders []string
	for i, item := range p.job.namedColumns() {
		if column.ContainsFold(partitions, p.job.fields[i].Name) {
			folders = append(folders, item)
		} else {
			stored, names = append(stored, item), append(names, jobString(p.job.fields[i].Name))
		}
	}
	switch {
	case format == "text" && len(stored) != 1:
		return wire.Analysisf("", "the format text writes one column, and the stream has %d", len(stored))
	case format == "text":
		options["line_breaks"] = "true"
	case format == "csv", format == "json":
		options["format"], options["file_suffix"], options["line_breaks"] = "text", "."+format, "true"
		style := optionsArgument(o)
		stored = []string{fmt.Sprintf("to_%s(struct(%s)%s) AS _line", format, strings.Join(stored, ", "), style)}
		if header && format == "csv" {
			options["first_line"], err = p.textOf("to_csv(struct(" + strings.Join(names, ", ") + ")" + style + ")")
		}
	}
	p.job.sink = "FileSink[" + location + "]"
	p.writeTable(options, append(stored, folders...))
	return err
}
