package intake

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/csvcodec"
	"github.com/weirstream/weir/formats/infer"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/textfile"
)

// Options say how text is written, and what happens to columns that the table lacks.
type Options struct {
	Text textfile.Options // Columns, Of and Only are not read
	Add  bool             // they are added to Schema, with a type that fits their values
	Drop bool             // they are left out; without Add and Drop they are an error
	Zone *time.Location   // of times in text that have none; UTC
}

// A Source is the rows of some files.
type Source struct {
	// Schema is the table's, with the columns that the files add.
	Schema *deltalake.Schema

	files []string
	o     Options
}

// Open finds out what the files hold. table is the schema of the table that takes their
// rows, nil for a new one.
func Open(ctx context.Context, files []string, table *deltalake.Schema, o Options) (*Source, error) {
	if len(files) == 0 {
		return nil, errors.New("--from names the files to read: CSV, JSON Lines or Parquet")
	}
	s := &Source{Schema: table, files: files, o: o}
	if table == nil {
		s.Schema, s.o.Add = &deltalake.Schema{}, true
	}
	if !s.o.Add {
		return s, nil
	}
	sample, typed := &infer.Sample{Dialect: infer.Table}, map[string]bool{}
	for _, file := range files {
		if err := s.sample(ctx, file, sample, typed); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
	}
	fields, known := slices.Clone(s.Schema.Fields), cell.NamesOf(s.Schema.Fields)
	for _, f := range sample.Fields() {
		if i, _ := known.Find([]byte(f.Name)); i >= 0 || f.Name == "" {
			continue
		}
		if err := checkInferred(f.Name, f.Type); err != nil && !typed[f.Name] {
			return nil, err
		}
		fields = append(fields, deltalake.Col(f.Name, f.Type))
	}
	if len(fields) == 0 {
		return nil, errors.New("the files hold no rows that could name columns: use --columns")
	}
	s.Schema = deltalake.NewSchema(fields...)
	return s, nil
}

// checkInferred refuses a type that the values have left open.
func checkInferred(name string, t *deltalake.Type) (err error) {
	switch {
	case t.IsVariant():
		return fmt.Errorf("%s holds values of several types: name one with --columns", name)
	case t.Kind == deltalake.KindStruct && len(t.Fields) == 0:
		return fmt.Errorf("%s holds empty objects only: name its type with --columns", name)
	case t.Elem != nil:
		return checkInferred(name, t.Elem)
	}
	for _, f := range t.Fields {
		err = cmp.Or(err, checkInferred(f.Name, f.Type))
	}
	return err
}

// sample adds all values of a file to a sample. It notes the columns whose types the file declares.
func (s *Source) sample(ctx context.Context, file string, to *infer.Sample, typed map[string]bool) error {
	k, err := kindOf(file, s.o.Text.Encoding)
	if err != nil {
		return err
	}
	if k == parquetFile {
		for b, err := range parquet(ctx, file) {
			for i := 0; err == nil && i < len(b.Columns); i++ {
				to.AddColumn(b.Schema.Fields[i])
				typed[b.Schema.Fields[i].Name] = true
			}
			return err
		}
		return nil
	}
	return textfile.ScanFile(file, s.textOptions(k), func(scan *textfile.Scanner) error {
		if k == jsonFile {
			return sampleJSON(ctx, scan, to)
		}
		return SampleCSV(ctx, scan, csvcodec.FlowRules(), scan.Form.Header, math.MaxInt, to)
	})
}

// A kind is what a file holds.
type kind int

const (
	parquetFile kind = iota
	csvFile
	jsonFile
)

// kindOf tells a file's kind by its beginning.
func kindOf(file, encoding string) (kind, error) {
	t, err := textfile.Open(file, encoding, false)
	if errors.Is(err, textfile.ErrKind) {
		f, e := os.Open(file)
		if e != nil {
			return 0, e
		}
		defer f.Close()
		mark := make([]byte, 4)
		if _, e := io.ReadFull(f, mark); e == nil && string(mark) == "PAR1" {
			return parquetFile, nil
		}
	}
	if err != nil {
		return 0, err
	}
	defer t.Close()
	isJSON, err := t.IsJSON()
	if isJSON {
		return jsonFile, err
	}
	return csvFile, err
}

// Rows returns the rows. A batch lacks the columns that its file lacks.
func (s *Source) Rows(ctx context.Context) iter.Seq2[*deltalake.Batch, error] {
	return func(yield func(*deltalake.Batch, error) bool) {
		for _, file := range s.files {
			for b, err := range s.file(ctx, file) {
				if err != nil {
					yield(nil, fmt.Errorf("%s: %w", file, err))
					return
				}
				if !yield(b, nil) {
					return
				}
			}
		}
	}
}

func failed(err error) iter.Seq2[*deltalake.Batch, error] {
	return func(yield func(*deltalake.Batch, error) bool) { yield(nil, err) }
}

func (s *Source) file(ctx context.Context, file string) iter.Seq2[*deltalake.Batch, error] {
	k, err := kindOf(file, s.o.Text.Encoding)
	if err != nil {
		return failed(err)
	}
	if k == parquetFile {
		return parquet(ctx, file)
	}
	return func(yield func(*deltalake.Batch, error) bool) {
		o, read := s.textOptions(k), s.readCSV
		o.Only = !s.o.Drop
		if k == jsonFile {
			read = s.readJSON
		}
		err := textfile.ScanFile(file, o, func(scan *textfile.Scanner) error {
			return read(ctx, scan, func(b *deltalake.Batch) bool { return yield(b, nil) })
		})
		if errors.As(err, new(*textfile.ExtraError)) {
			err = fmt.Errorf("%w%s", err, extraCure)
		}
		if err != nil {
			yield(nil, err)
		}
	}
}

func (s *Source) parser() cell.Parser { return cell.Parser{Zone: s.o.Zone, Loss: cell.Refuse} }

func (s *Source) readCSV(ctx context.Context, scan *textfile.Scanner, yield func(*deltalake.Batch) bool) error {
	schema, index := deltalake.NewSchema(slices.Clone(s.Schema.Fields)...), slices.Clone(scan.Form.Index)
	if index != nil {
		schema.Fields = nil
	}
	for i, at := range index {
		if at >= 0 {
			index[i], schema.Fields = len(schema.Fields), append(schema.Fields, s.Schema.Fields[at])
		}
	}
	rules := csvcodec.FlowRules()
	rules.Parser = s.parser()
	return Decode(ctx, scan, deltalake.NewBatch(schema), csvcodec.NewDecoder(scan.Form, rules, schema, index).Read, yield)
}

func (s *Source) readJSON(ctx context.Context, scan *textfile.Scanner, yield func(*deltalake.Batch) bool) error {
	schema := deltalake.NewSchema(slices.Clone(s.Schema.Fields)...)
	for i := range schema.Fields {
		schema.Fields[i].Nullable = true // the table checks that, after it has filled its own columns
	}
	reader := jsoncodec.NewRowReader(schema, slices.Repeat([]bool{true}, len(schema.Fields)))
	reader.Values = s.parser()
	reader.Unknown = func(name string, fields []deltalake.Field) error {
		if s.o.Drop || cell.NamesOf(fields).Like([]byte(name)) >= 0 { // a column's own name wins over another spelling
			return nil
		}
		return fmt.Errorf("%w%s", cell.NamesOf(fields).Lacks("the table", []string{name}), extraCure)
	}
	read := func(object []byte, to *deltalake.Batch) error {
		if err := reader.Read(object, to); err != nil || reader.Matched() {
			return err
		}
		var others []string
		err := jsoncodec.EachMember(object, func(name string, _ []byte) { others = append(others, name) })
		return cmp.Or(err, cell.NamesOf(schema.Fields).Lacks("the table", others))
	}
	return Decode(ctx, scan, deltalake.NewBatch(schema), read, func(b *deltalake.Batch) bool {
		given := new(deltalake.Schema)
		for i, f := range s.Schema.Fields {
			if valid := b.Columns[i].Valid; !derived(&f) || valid == nil || slices.Contains(valid, true) {
				given.Fields = append(given.Fields, f)
			}
		}
		return yield(b.Project(given))
	})
}

func parquet(ctx context.Context, file string) iter.Seq2[*deltalake.Batch, error] {
	abs, err := filepath.Abs(file)
	if err != nil {
		return failed(err)
	}
	return deltalake.ReadParquet(ctx, deltalake.NewFolderStore(filepath.Dir(abs)), filepath.Base(abs))
}

func (s *Source) textOptions(k kind) textfile.Options {
	o := s.o.Text
	o.EncodingCure = "name the file's encoding, as in --encoding windows-1252"
	if k == jsonFile {
		o.JSON, o.Header = textfile.BySample, textfile.Absent
		return o
	}
	o.Cells, o.Of, o.Header = true, "the table", cmp.Or(o.Header, textfile.Present)
	for _, f := range s.Schema.Fields {
		o.Columns = append(o.Columns, textfile.Column{Name: f.Name, Optional: f.Nullable || derived(&f)})
	}
	return o
}

const extraCure = ": --merge-schema adds such columns, --ignore-extra leaves them out"

// derived reports whether the table fills a column by itself.
func derived(f *deltalake.Field) bool {
	return slices.ContainsFunc([]string{"delta.generationExpression", "delta.identity.start", "CURRENT_DEFAULT"}, func(key string) bool {
		return len(f.Metadata[key]) > 0 && !bytes.Equal(f.Metadata[key], json.RawMessage("null"))
	})
}
