package intake

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/textfile"
)

const (
	maxRecord  = 256 << 20
	batchRows  = 4096
	batchBytes = 4 << 20 // of text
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
	g := newGuess(s.Schema)
	for _, file := range files {
		if err := s.guess(ctx, g, file); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
	}
	var err error
	s.Schema, err = g.schema(s.Schema)
	return s, err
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
	if t.Workbook() {
		return csvFile, nil
	}
	head := make([]byte, 4<<10)
	n, err := io.ReadFull(t, head)
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, io.EOF) {
		return 0, err
	}
	switch begin := bytes.TrimSpace(bytes.TrimPrefix(head[:n], []byte("\ufeff"))); {
	case len(begin) > 0 && begin[0] == '{':
		return jsonFile, nil
	case len(begin) > 0 && begin[0] == '[':
		return 0, errors.New("it is one JSON array: write an object per line, as jq -c '.[]' does")
	}
	return csvFile, nil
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
		var f filler
		err := s.records(ctx, file, k, func(form *textfile.Form) error {
			if k == jsonFile {
				f = &objects{schema: s.Schema, drop: s.o.Drop, zone: s.o.Zone}
			} else {
				f = newTable(s.Schema, form, s.o.Zone)
			}
			return f.reset()
		}, func(record []byte) error {
			full, err := f.add(record)
			if err != nil || !full {
				return err
			}
			if !yield(f.batch(), nil) {
				return errStop
			}
			return f.reset()
		})
		if err == nil && f != nil {
			if b := f.batch(); b.Len > 0 {
				yield(b, nil)
			}
			return
		}
		if err != nil && !errors.Is(err, errStop) {
			yield(nil, err)
		}
	}
}

var errStop = errors.New("no more rows are wanted")

// A filler gathers records as the rows of a batch.
type filler interface {
	reset() error
	add(record []byte) (full bool, err error)
	batch() *deltalake.Batch
}

func parquet(ctx context.Context, file string) iter.Seq2[*deltalake.Batch, error] {
	abs, err := filepath.Abs(file)
	if err != nil {
		return failed(err)
	}
	return deltalake.ReadParquet(ctx, deltalake.NewFolderStore(filepath.Dir(abs)), filepath.Base(abs))
}

// records calls each with the records of a text file, after begin with its form.
func (s *Source) records(ctx context.Context, file string, k kind, begin func(*textfile.Form) error, each func([]byte) error) error {
	t, err := textfile.Open(file, s.o.Text.Encoding, false)
	if err != nil {
		return err
	}
	defer t.Close()
	o := s.o.Text
	o.Cells = k == csvFile
	o.Of, o.Only = "the table", !s.o.Drop
	for _, f := range s.Schema.Fields {
		o.Columns = append(o.Columns, textfile.Column{Name: f.Name, Optional: f.Nullable || derived(&f)})
	}
	if k == jsonFile {
		o.Header = textfile.Absent
	}
	if o.Header == textfile.Maybe {
		o.Header = textfile.Present
	}
	scan, err := t.Scan(o, maxRecord)
	if extra := new(textfile.ExtraError); errors.As(err, &extra) {
		return fmt.Errorf("%w%s", err, extraCure)
	}
	if err != nil {
		return err
	}
	if err := begin(scan.Form); err != nil {
		return err
	}
	for {
		record, line, err := scan.Next()
		if errors.Is(err, io.EOF) {
			return ctx.Err()
		}
		if err != nil {
			return err
		}
		if len(bytes.TrimSpace(record)) == 0 {
			continue
		}
		if t.Told() && bytes.Contains(record, []byte("\ufffd")) {
			err = fmt.Errorf("the text is not in the encoding %s", o.Encoding)
		} else {
			err = each(record)
		}
		if errors.Is(err, errStop) {
			return err
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", line, err)
		}
		if line%1024 == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

const extraCure = ": --merge-schema adds such columns, --ignore-extra leaves them out"

// derived reports whether the table fills a column by itself.
func derived(f *deltalake.Field) bool {
	return slices.ContainsFunc([]string{"delta.generationExpression", "delta.identity.start", "CURRENT_DEFAULT"}, func(key string) bool {
		return len(f.Metadata[key]) > 0 && !bytes.Equal(f.Metadata[key], json.RawMessage("null"))
	})
}
