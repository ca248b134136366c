package pipeline

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// A Sample is what some files have shown.
type Sample struct {
	Format              string
	Columns, Partitions []*syntax.ColumnDef
}

// Schemas finds the columns of files.
type Schemas struct {
	// Infer reads some of the files.
	Infer func(Files) (Sample, error)
	// Definition returns the stored definition of a view, or "" if the view does not exist.
	Definition func(view string) (string, error)
	// Peers are views of other jobs, whose definitions count after those of the file's own views.
	Peers []string
}

const metadataColumn = "_metadata"

// metadataColumns are declared in every table of files. The optimizer removes those that no query reads.
const metadataColumns = `_metadata_path STRING METADATA FROM 'file', _metadata_size BIGINT METADATA FROM 'size',
	_metadata_time TIMESTAMP METADATA FROM 'modified',
	_metadata AS named_struct('file_path', _metadata_path, 'file_name', substring_index(_metadata_path, '/', -1),
		'file_size', _metadata_size, 'file_modification_time', _metadata_time)`

// partitionColumn computes a column from the name of a folder, given its name, a pattern and its type.
const partitionColumn = `%s AS CAST(nullif(nullif(
	url_decode(replace(regexp_extract(_metadata_path, %s, 1), '+', '%%2B')), ''), '__HIVE_DEFAULT_PARTITION__') AS %s)`

// A declarer is one call of DeclareSources.
type declarer struct {
	*Script
	Schemas
	views []string        // that the file defines
	taken map[string]bool // the names that it defines or reads
	out   []syntax.Statement
}

// IsSource reports whether a node is an item of FROM that reads files, a topic or a Delta table by its location.
func IsSource(n syntax.Node) bool { return readsFiles(n) || readsKafka(n) || readsDelta(n) }

func readsDelta(n syntax.Node) bool {
	t, ok := n.(*syntax.TableName)
	return ok && len(t.Name) == 2 && key(t.Name[:1]) == "delta" && strings.ContainsAny(t.Name[1].Name, "/{")
}

// DeclareSources returns statements with a table in place of each node for which IsSource is true. One that has an
// error stays.
//
//	CREATE STREAMING TABLE t AS SELECT * FROM STREAM read_files('in') f
//	=> CREATE TABLE t_files (..) WITH ('connector' = ..);
//	   CREATE STREAMING TABLE t AS SELECT * FROM (SELECT * EXCEPT (_metadata, ..) FROM STREAM t_files) f
func (s *Script) DeclareSources(statements []syntax.Statement, schemas Schemas) []syntax.Statement {
	d := &declarer{Script: s, Schemas: schemas, taken: map[string]bool{}}
	for _, statement := range statements {
		d.taken[key(defined(statement))] = true
		syntax.Walk(statement, func(n syntax.Node) bool {
			switch n := n.(type) {
			case *syntax.CreateMaterialized:
				d.views = append(d.views, n.View.String())
			case *syntax.TableName:
				d.taken[key(n.Name)] = true
			}
			return true
		})
	}
	for _, statement := range statements {
		rewritten := d.rewrite(statement)
		d.out = append(d.out, rewritten)
	}
	return d.out
}

func (d *declarer) rewrite(statement syntax.Statement) syntax.Statement {
	queries := map[syntax.Table]*syntax.Select{} // that stand for files
	return syntax.Rewrite(statement, func(n syntax.Node) syntax.Node {
		switch n := n.(type) {
		case *syntax.Watermarked: // each file gets a watermark of its own
			if q := queries[n.Table]; q != nil {
				outer := n.Table
				n.Table, q.From[0] = q.From[0], n
				return outer
			}
		case *syntax.Select:
			showMetadata(n, queries)
		case *syntax.AutoCDC:
			if showMetadata(n, queries) {
				n.Columns = exceptMetadata(n)
			}
		case *syntax.TableName: // the lake finds a table by its path too, and batch SQL knows the prefix
			if readsDelta(n) && !isScheduled(statement) && d.errorIn(n) == nil {
				n.Name = syntax.Name{{Span: n.Name[1].Span, Name: mounted(n.Name[1].Name), Quoted: true}}
			}
		case *syntax.TableFunc:
			if readsKafka(n) {
				return d.declareTopic(n, d.tableName(statement, "kafka"))
			}
		}
		if !readsFiles(n) {
			return n
		}
		name := d.tableName(statement, "files")
		if err := d.declare(name, n, statement); err != nil {
			d.Errors = append(d.Errors, err)
			return n
		}
		q := withoutMetadata(name)
		syntax.Relocate(q, n.Pos())
		table := &syntax.DerivedTable{Span: n.Pos(), Query: q, Alias: aliasOf(n)}
		table.Alias.Name.Name = cmp.Or(table.Alias.Name.Name, name)
		queries[table] = q.Body.(*syntax.Select)
		return table
	})
}

// withoutMetadata returns the query for the other columns of a table. The first that its star leaves out is _metadata.
func withoutMetadata(table string) *syntax.Query {
	star := new(syntax.Star)
	for _, suffix := range []string{"", "_path", "_size", "_time"} {
		star.Exclude = append(star.Exclude, &syntax.Column{Name: syntax.NewName(metadataColumn + suffix)})
	}
	from := &syntax.TableName{Stream: true, Name: syntax.NewName(table)}
	return &syntax.Query{Body: &syntax.Select{Items: []*syntax.SelectItem{{X: star}}, From: []syntax.Table{from}}}
}

func aliasOf(files syntax.Node) syntax.Alias {
	if t, ok := files.(*syntax.TableName); ok {
		return t.Alias
	}
	return files.(*syntax.TableFunc).Alias
}

// exceptMetadata returns the columns that AUTO CDC stores. Only a list can have _metadata.
func exceptMetadata(x *syntax.AutoCDC) *syntax.ColumnSet {
	set := cmp.Or(x.Columns, &syntax.ColumnSet{Span: x.Span, Except: true})
	if set.Except && !slices.ContainsFunc(set.Columns, isMetadata) {
		set.Columns = append(slices.Clip(set.Columns), syntax.Ident{Span: x.Span, Name: metadataColumn})
	}
	return set
}

func isMetadata(name syntax.Ident) bool { return strings.EqualFold(name.Name, metadataColumn) }

// showMetadata lets a SELECT or AUTO CDC name the column _metadata of the files in its FROM, but keeps it out of its
// stars. It reports whether the column is named.
func showMetadata(s syntax.Node, queries map[syntax.Table]*syntax.Select) bool {
	var tables []*syntax.DerivedTable
	var stars []*syntax.Star
	var fileNames []*syntax.Call
	named := false
	syntax.Walk(s, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Query:
			return false
		case *syntax.DerivedTable:
			if queries[n] != nil {
				tables = append(tables, n)
			}
		case *syntax.Star:
			stars = append(stars, n)
		case *syntax.Column:
			named = named || slices.ContainsFunc(n.Name, isMetadata)
		case *syntax.ColumnSet:
			named = named || slices.ContainsFunc(n.Columns, isMetadata)
		case *syntax.Call:
			if key(n.Name) == "input_file_name" && len(n.Args) == 0 {
				fileNames, named = append(fileNames, n), true
			}
			return key(n.Name) != "count" || len(n.Args) != 1 || syntax.Print(n.Args[0], syntax.Spark) != "*"
		}
		return true
	})
	named = named || slices.ContainsFunc(stars, func(star *syntax.Star) bool { return key(star.Table) == metadataColumn })
	if !named || tables == nil {
		return false
	}
	for _, call := range fileNames {
		call.Name = syntax.NewName("string")
		call.Args = []syntax.Expr{&syntax.Column{Span: call.Span, Name: syntax.NewName(metadataColumn, "file_path")}}
	}
	for _, t := range tables {
		inner, alias := queries[t].Items[0].X.(*syntax.Star), t.Alias.Name.Name
		inner.Exclude = inner.Exclude[1:]
		for _, star := range stars {
			if star.Table == nil || strings.EqualFold(star.Table.String(), alias) {
				star.Exclude = append(star.Exclude, &syntax.Column{Span: star.Span, Name: syntax.NewName(alias, metadataColumn)})
			}
		}
	}
	return true
}

// tableName returns a new name for a table that a statement reads. It names the source and its state.
func (d *declarer) tableName(reader syntax.Statement, suffix string) string {
	owner := defined(reader)
	if f, ok := reader.(*syntax.CreateFlow); ok {
		if owner = f.Name; owner == nil {
			owner = f.Target
		}
	}
	base := strings.ToLower(strings.Join(append(owner.Parts(), suffix), "_"))
	name := base
	for n := 2; d.taken[name]; n++ {
		name = fmt.Sprint(base, "_", n)
	}
	d.taken[name] = true
	return name
}

// declare adds the table for an item of FROM.
func (d *declarer) declare(name string, files syntax.Node, reader syntax.Statement) *syntax.Error {
	at := files.Pos()
	c, mistake := d.readCall(files)
	if mistake != nil {
		return mistake
	}
	if missing := d.errorIn(files); missing != nil {
		return missing
	}
	table, err := d.columnsOf(c, name, files)
	if invalid, ok := errors.AsType[*syntax.Error](err); ok {
		return errorAt(at.From, invalid.Code, "in the columns of these files, %s", invalid.Message)
	}
	if err != nil {
		return errorAt(at.From, Unavailable, "the columns of these files cannot be inferred: %v; "+
			"correct the path, or name the format and the schema", err)
	}
	if !isReadOnce(at, reader) {
		table.Options = append(table.Options, &syntax.Option{Key: "watch", Value: c.watch})
	}
	table.Options = append(table.Options, &syntax.Option{Key: "path", Value: c.Path})
	d.add(table, at)
	return nil
}

// add puts a declaration before the current statement. Its mistakes are reported at the call that it stands for.
func (d *declarer) add(table *syntax.DeclareTable, at syntax.Span) {
	syntax.Relocate(table, at)
	for _, o := range table.Options {
		o.ValueAt = at.From
	}
	d.out = append(d.out, table)
}

// errorIn returns the first error within a node, such as a parameter without a value, or nil.
func (s *Script) errorIn(n syntax.Node) *syntax.Error {
	for _, e := range s.Errors {
		if at := n.Pos(); e.Pos >= at.From && e.Pos < at.To {
			return e
		}
	}
	return nil
}

// isReadOnce reports whether a part of a statement is in a flow with ONCE.
func isReadOnce(at syntax.Span, statement syntax.Statement) (once bool) {
	syntax.Walk(statement, func(n syntax.Node) bool {
		f, ok := n.(*syntax.Flow)
		once = once || ok && f.Once && f.From <= at.From && at.To <= f.To
		return !ok
	})
	return once
}

// columnsOf returns the declaration of a call, without the options path and watch.
//
// Inferred columns must not change when other files arrive, because running jobs and their readers were planned with
// them. So they come from the definition of an existing view, for as long as the call has the same checksum.
func (d *declarer) columnsOf(c *fileCall, name string, at syntax.Node) (*syntax.DeclareTable, error) {
	sample := Sample{Format: c.Format}
	samples := c.Format != "text" && (c.schema == nil || c.Format == "")
	if samples || c.schema != nil && c.partitions == nil {
		stored, err := d.storedTable(name, c.checksum())
		if stored != nil || err != nil {
			return stored, err
		}
		if !samples {
			sample.Partitions = d.declaredPartitions(c, at)
		} else if sample, err = d.Infer(c.Files); err != nil {
			return nil, err
		}
	}
	statement, err := syntax.Parse(c.declaration(name, sample), syntax.Spark)
	table, _ := statement.(*syntax.DeclareTable)
	return table, err
}

// declaredPartitions returns the columns of a call's schema that are in the names of folders. Such a call needs no
// files yet, so it is only noted if none can be listed.
func (d *declarer) declaredPartitions(c *fileCall, at syntax.Node) []*syntax.ColumnDef {
	files := c.Files
	files.OnlyFolders = true
	sample, err := d.Infer(files)
	if err != nil {
		d.note(at, "no column is taken from folders such as day=1, because none could be listed: "+
			"name such columns in partitionColumns, or set that option to ''")
	}
	return slices.DeleteFunc(sample.Partitions, func(def *syntax.ColumnDef) bool { return indexOf(c.schema, def.Name.Name) < 0 })
}

// checksum identifies the options that decide the columns. It is stored, so its text never changes.
func (c *fileCall) checksum() string {
	location, _, _ := strings.Cut(c.Path, "?")
	text := fmt.Sprintf("%q %q %t %t %q", []string{location, c.Format, c.rescued}, c.Options(),
		c.typed, c.partitions == nil, c.partitions)
	for _, def := range slices.Concat(c.schema, c.hints) {
		text += " " + syntax.Print(def, syntax.Spark)
	}
	return fmt.Sprintf("read_files %08x", crc32.ChecksumIEEE([]byte(text)))
}

func (d *declarer) storedTable(name, checksum string) (*syntax.DeclareTable, error) {
	for _, view := range slices.Concat(d.views, d.Peers) {
		definition, err := d.Definition(view)
		if err != nil {
			return nil, err
		}
		statements, _ := syntax.ParseScript(definition, syntax.Spark) // a Go job may define its view with any text
		for _, s := range statements {
			t, ok := s.(*syntax.DeclareTable)
			if ok && key(t.Table) == name && t.Comment != nil && t.Comment.Value == checksum {
				t.Options = slices.DeleteFunc(t.Options, func(o *syntax.Option) bool {
					return o.Key == "path" || o.Key == "watch"
				})
				return t, nil
			}
		}
	}
	return nil, nil
}

// declaration returns the text of a CREATE TABLE.
func (c *fileCall) declaration(name string, sample Sample) string {
	files := c.Files
	files.Format = sample.Format
	options := files.Options()
	options["connector"], options["format"] = "filesystem", sample.Format
	switch sample.Format {
	case "csv": // as in flows, which match columns by the header
		options["connector"], options["rescued_column"] = "files", c.rescued
	case "json":
		options["rescued_column"] = c.rescued
	case "text":
		options["format"], sample.Columns = "raw", []*syntax.ColumnDef{stringColumn("value")}
	}
	var columns, pairs []string
	defs, partitions := c.columns(sample)
	for _, def := range defs {
		text := syntax.Print(def, syntax.Spark)
		if name := def.Name.Name; indexOf(partitions, name) >= 0 {
			pattern := quoteString("(?i).*/" + regexp.QuoteMeta(name) + "=([^/]*)/")
			text = fmt.Sprintf(partitionColumn, quoteName(name), pattern, syntax.Print(def.Type, syntax.Spark))
		}
		columns = append(columns, text)
	}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if options[name] != "" {
			pairs = append(pairs, quoteString(name)+" = "+quoteString(options[name]))
		}
	}
	return fmt.Sprintf("CREATE TABLE %s (%s) COMMENT '%s' WITH (%s)", quoteName(name),
		strings.Join(append(columns, metadataColumns), ", "), c.checksum(), strings.Join(pairs, ", "))
}

// columns returns the columns that a star selects, and those of them that come from the names of folders.
func (c *fileCall) columns(sample Sample) (all, partitions []*syntax.ColumnDef) {
	inFiles := func(def *syntax.ColumnDef) bool { return indexOf(sample.Columns, def.Name.Name) >= 0 }
	if c.partitions == nil {
		partitions = slices.Clone(sample.Partitions)
	}
	for _, name := range c.partitions {
		def := stringColumn(name)
		if i := indexOf(sample.Partitions, name); i >= 0 {
			def = sample.Partitions[i]
		}
		partitions = append(partitions, def)
	}
	partitions = slices.DeleteFunc(partitions, inFiles)
	all = slices.Clone(c.schema)
	if c.schema != nil {
		sample.Columns = nil
	}
	for _, def := range slices.Concat(sample.Columns, partitions) {
		if !c.typed && (sample.Format == "csv" || sample.Format == "json") {
			def = stringColumn(def.Name.Name)
		}
		if indexOf(all, def.Name.Name) < 0 {
			all = append(all, def)
		}
	}
	for _, hint := range c.hints {
		path := []string{hint.Name.Name}
		if !hint.Name.Quoted {
			path = strings.Split(hint.Name.Name, ".")
		}
		all = withHint(all, path, hint.Type)
	}
	if c.rescued != "" && sample.Format != "text" {
		all = withHint(all, []string{c.rescued}, stringColumn("").Type)
	}
	return all, partitions
}

// withHint returns a copy of some fields in which the one at a path has a type. It adds what is missing.
func withHint(fields []*syntax.ColumnDef, path []string, t *syntax.Type) []*syntax.ColumnDef {
	fields = slices.Clone(fields)
	i := indexOf(fields, path[0])
	if i < 0 {
		i, fields = len(fields), append(fields, stringColumn(path[0]))
	}
	fields[i] = &syntax.ColumnDef{Name: fields[i].Name, Type: hinted(fields[i].Type, path[1:], t)}
	return fields
}

func hinted(old *syntax.Type, path []string, t *syntax.Type) *syntax.Type {
	switch {
	case len(path) == 0:
		return t
	case old.Name == "array" && path[0] == "element":
		return &syntax.Type{Name: "array", Elem: hinted(old.Elem, path[1:], t)}
	}
	return &syntax.Type{Name: "struct", Fields: withHint(old.Fields, path, t)}
}

func indexOf(defs []*syntax.ColumnDef, name string) int {
	return slices.IndexFunc(defs, func(def *syntax.ColumnDef) bool { return strings.EqualFold(def.Name.Name, name) })
}

func stringColumn(name string) *syntax.ColumnDef {
	return &syntax.ColumnDef{Name: syntax.Ident{Name: name}, Type: &syntax.Type{Name: "string"}}
}

func quoteName(name string) string   { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }
func quoteString(text string) string { return syntax.QuoteString(text, syntax.Spark) }
