package external

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/csvcodec"
	"github.com/weirstream/weir/formats/intake"
	"github.com/weirstream/weir/formats/sqlformat"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/sql/duckscan"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// DuckDB does not parse CSV, JSON and text files here. Weir's readers decode them into temporary Parquet files, batch
// by batch, and DuckDB queries those.

const (
	downloadsAtOnce = 16
	downloadBytes   = 4 << 20 // of one request
	maxDecoders     = 4       // each buffers a row group
)

// A textFile is one of the files that are decoded.
type textFile struct {
	duckscan.File
	location string // for messages
	local    string // its path on this machine, or that of its download
}

// scan calls read with the records of the file.
func (f *textFile) scan(o textfile.Options, read func(*textfile.Scanner) error) error {
	if err := textfile.ScanFile(f.local, o, read); err != nil {
		return fmt.Errorf("%s: %w", f.location, err)
	}
	return nil
}

// A textPlan says how the records of some files become rows.
type textPlan struct {
	options textfile.Options
	fields  []deltalake.Field // without the partition columns
	// reader returns what reads the file with an index. It may be called concurrently.
	reader func(file int, form *textfile.Form, rules csvcodec.Rules) intake.ReadFunc
	rules  csvcodec.Rules
	// binary, unless it is nil, reads a whole file in place of reader.
	binary func(ctx context.Context, path string, yield func(*deltalake.Batch) bool) error
	// loads says that every value is stored, so a bad one fails at once and an inexact one gets a warning.
	loads bool
}

// A decodedText is the rows of some files. It is kept while consecutive statements use it.
type decodedText struct {
	folder   string
	lifetime int // how many more statements it is kept for, unless one uses it
	fields   []deltalake.Field
	parts    []string

	mu       sync.Mutex     // guards the rest while the files are decoded
	badCells map[int]string // the first error of each column that has one
	warnings map[string]string
}

// query returns the rows. A cell that does not fit its column fails only a query that reads the column.
func (d *decodedText) query() string {
	items := make([]string, len(d.fields))
	for i, f := range d.fields {
		value := sqltext.Cast(sqltext.Ident(f.Name), f.Type)
		if why := d.badCells[i]; why != "" {
			value = fmt.Sprintf("CASE WHEN %s IS NULL THEN error(%s) ELSE %[1]s END", value, sqltext.Literal(why))
		}
		items[i] = value + " AS " + sqltext.Ident(f.Name)
	}
	return fmt.Sprintf("SELECT %s FROM read_parquet(%s, hive_partitioning = false)",
		strings.Join(items, ", "), sqltext.Literals(d.parts))
}

// dropUnusedTexts deletes the decoded files whose lifetime is over.
func (e *Reader) dropUnusedTexts() (err error) {
	for key, d := range e.texts {
		if d.lifetime == 0 {
			delete(e.texts, key)
			err = errors.Join(err, os.RemoveAll(d.folder))
		}
		d.lifetime--
	}
	return err
}

// decode returns the rows of at least one file, followed by its partition columns. plan is called when the files are
// on this machine. Its result depends only on them and on the JSON of settings.
func (e *Reader) decode(
	ctx context.Context, files []textFile, partitions []deltalake.Field, settings any, plan func() (*textPlan, error),
) (_ *decodedText, err error) {
	if err := e.checkTexts(ctx, files); err != nil {
		return nil, err
	}
	identity := []any{settings, partitions, e.printer.Settings}
	for _, f := range files {
		identity = append(identity, f.location, f.Size, f.Modified, f.ETag, f.Partition)
	}
	key := sqltext.JSON(identity)
	if d := e.texts[key]; d != nil {
		d.lifetime = 1
		return d, nil
	}
	d := &decodedText{badCells: map[int]string{}, warnings: map[string]string{}}
	if d.folder, err = os.MkdirTemp(e.db.Temp, "text-*"); err != nil {
		return nil, err
	}
	downloads := filepath.Join(d.folder, "downloads")
	defer os.RemoveAll(downloads)
	var p *textPlan
	if err = download(ctx, files, downloads); err == nil {
		p, err = plan()
	}
	if err == nil {
		err = d.write(ctx, files, partitions, p)
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(d.folder))
	}
	e.texts[key] = d
	if !p.loads {
		d.lifetime = 1
	}
	return d, nil
}

var unknownCompressions = []string{".deflate", ".lz4", ".lzo", ".snappy"}

// checkTexts refuses files that cannot be decompressed, and links that lead out of the folders open to the session.
func (e *Reader) checkTexts(ctx context.Context, files []textFile) error {
	var reached []string
	for _, f := range files {
		if column.ContainsFold(unknownCompressions, path.Ext(f.Path)) {
			return fmt.Errorf("the compression of %s is not supported: use gzip, zstd or bzip2", f.location)
		}
		if (e.db.Confined || e.db.Limited) && path.IsAbs(f.location) && e.db.Reaches(f.location) {
			reached = append(reached, globEscaper.Replace(f.location))
		}
	}
	if reached == nil {
		return nil
	}
	// DuckDB has the rules. It opens the files for their sizes, and reads nothing.
	text := "SELECT sum(size) FROM read_blob(" + sqltext.Literals(reached) + ")"
	if err := e.db.Stream(ctx, duck.Query{Text: text}, &result.OneRow{}); err != nil {
		return duck.WithoutLine(err)
	}
	return nil
}

// download gives each file its local path. Objects are copied to a folder, because they may be read more than once.
func download(ctx context.Context, files []textFile, folder string) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(downloadsAtOnce)
	for i := range files {
		f := &files[i]
		if path.IsAbs(f.location) {
			f.local = f.location
			continue
		}
		f.local = filepath.Join(folder, strconv.Itoa(i))
		g.Go(func() error {
			return writeFile(f.local, func(w io.Writer) error {
				for at := int64(0); at < f.Size; at += downloadBytes {
					data, err := f.Store.GetRange(ctx, f.Path, at, min(downloadBytes, f.Size-at))
					if err == nil {
						_, err = w.Write(data)
					}
					if err != nil {
						return fmt.Errorf("the data file %s cannot be read: %w", f.location, err)
					}
				}
				return nil
			})
		})
	}
	return g.Wait()
}

// write decodes the files in a few runs, each into a part of its own.
func (d *decodedText) write(ctx context.Context, files []textFile, partitions []deltalake.Field, p *textPlan) error {
	d.fields = slices.Concat(p.fields, partitions)
	g, ctx := errgroup.WithContext(ctx)
	runs := min(len(files), runtime.GOMAXPROCS(0), maxDecoders)
	for run := range runs {
		part := filepath.Join(d.folder, fmt.Sprint(run, ".parquet"))
		d.parts = append(d.parts, globEscaper.Replace(part))
		batches := func(yield func(*deltalake.Batch, error) bool) {
			for i, more := run*len(files)/runs, true; more && i < (run+1)*len(files)/runs; i++ {
				err := d.read(ctx, &files[i], i, p, func(b *deltalake.Batch) bool {
					more = yield(d.withPartition(b, files[i].Partition))
					return more
				})
				if err != nil && more {
					more = yield(nil, err)
				}
			}
		}
		g.Go(func() error {
			return writeFile(part, func(w io.Writer) error { return duck.ExportBytes(w, d.fields, batches) })
		})
	}
	return g.Wait()
}

func (d *decodedText) read(
	ctx context.Context, f *textFile, index int, p *textPlan, yield func(*deltalake.Batch) bool,
) error {
	if p.binary != nil {
		if err := p.binary(ctx, f.local, yield); err != nil {
			return fmt.Errorf("%s: %w", f.location, err)
		}
		return nil
	}
	return f.scan(p.options, func(scan *textfile.Scanner) error {
		b, rules := deltalake.NewBatch(deltalake.NewSchema(p.fields...)), p.rules
		if number := scan.Form.AssumedPoint; number != "" {
			d.mu.Lock()
			d.warnings["decimal"] = fmt.Sprintf("%s has semicolons, and as a number its %q is read with a decimal point: "+
				"set the option decimal to '.' or ','", f.location, number)
			d.mu.Unlock()
		}
		if p.loads {
			rules.Warn = func(v *deltalake.Vector, text []byte, change string) {
				d.warn(p.fields[slices.Index(b.Columns, v)], text, change)
			}
		} else {
			rules.BadCell = func(column int, err error) {
				d.mu.Lock()
				defer d.mu.Unlock()
				if d.badCells[column] == "" {
					d.badCells[column] = fmt.Sprintf("%s: %v", f.location, scan.Locate(err))
				}
			}
		}
		return intake.Decode(ctx, scan, b, p.reader(index, scan.Form, rules), yield)
	})
}

// warn notes the first value of a column that has changed in some way.
func (d *decodedText) warn(f deltalake.Field, text []byte, change string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if key := f.Name + " " + change; d.warnings[key] == "" {
		d.warnings[key] = lossMessage(f, text, change)
	}
}

// withPartition returns a batch with the columns that are the same in all rows of its file.
func (d *decodedText) withPartition(b *deltalake.Batch, values []*string) (*deltalake.Batch, error) {
	out := &deltalake.Batch{Schema: deltalake.NewSchema(d.fields...), Len: b.Len, Columns: slices.Clone(b.Columns)}
	for _, value := range values {
		t := d.fields[len(out.Columns)].Type
		one, all := column.NewVector(t), column.NewVector(t)
		if err := deltalake.ParsePartitionValue(one, value); err != nil {
			return nil, err
		}
		all.Gather(one, make([]int32, b.Len))
		out.Columns = append(out.Columns, all)
	}
	return out, nil
}

// sparkValues returns the rules by which Spark reads values in the session.
func (e *Reader) sparkValues() cell.Parser {
	return cell.Parser{Zone: sqlformat.Zone(e.printer.Settings.Zone), Loss: cell.Cast, Exponents: true}
}

var stringType = deltalake.Of(deltalake.KindString)

// planLines plans the format text.
func planLines(p *textPlan) {
	p.fields = []deltalake.Field{deltalake.Col("value", stringType)}
	p.reader = func(int, *textfile.Form, csvcodec.Rules) intake.ReadFunc {
		return func(line []byte, to *deltalake.Batch) error {
			if !utf8.Valid(line) {
				return errors.New(cell.NotUTF8(line))
			}
			to.Columns[0].AppendBytes(line)
			to.Len++
			return nil
		}
	}
}
