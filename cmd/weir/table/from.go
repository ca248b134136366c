package table

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"iter"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/intake"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/internal/charset"
)

// fromFlags are the files whose rows a command reads, and how these are written.
type fromFlags struct {
	files       []string
	zone        string
	encoding    string
	separator   string
	decimal     string
	dates       string
	sheet       string
	noHeader    bool
	ignoreExtra bool
}

func (f *fromFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringArrayVar(&f.files, "from", nil, "Parquet, CSV, Excel or JSON Lines files to read, separated by commas; may be repeated")
	flags.StringVar(&f.zone, "time-zone", "", "time zone of timestamps that have none, such as UTC or Europe/Berlin")
	flags.StringVar(&f.encoding, "encoding", "", "encoding of text files without a byte-order mark, such as windows-1252 (default: UTF-8)")
	flags.StringVar(&f.separator, "separator", "", "field separator of CSV files (default: detected)")
	flags.StringVar(&f.decimal, "decimal", "", "decimal separator in CSV files, a point or a comma (default: detected)")
	flags.StringVar(&f.dates, "dates", "", "order of dates such as 03/04/2026 in CSV files: day-first or month-first (default: detected)")
	flags.StringVar(&f.sheet, "sheet", "", "sheet to read from Excel workbooks (default: the only sheet that has cells)")
	flags.BoolVar(&f.noHeader, "no-header", false, "CSV files have no header row, and their columns are in the table's order")
	flags.BoolVar(&f.ignoreExtra, "ignore-extra", false, "ignore columns of CSV and JSON Lines files that the table lacks")
}

// source returns the rows of the files for a table of this schema. With grow, columns
// that it lacks get a type.
func (f *fromFlags) source(ctx context.Context, table *deltalake.Schema, grow bool) (iter.Seq2[*deltalake.Batch, error], deltalake.WriteOptions, error) {
	rows, opts, err := f.open(ctx, table, grow)
	if err != nil {
		return nil, opts, err
	}
	return rows.Rows(ctx), opts, nil
}

// open is source for a table that may not be there yet: its schema is nil then.
func (f *fromFlags) open(ctx context.Context, table *deltalake.Schema, grow bool) (rows *intake.Source, opts deltalake.WriteOptions, err error) {
	files, err := f.list()
	if err != nil {
		return nil, opts, err
	}
	if f.zone != "" {
		if opts.TimeZone, err = time.LoadLocation(f.zone); err != nil {
			return nil, opts, fmt.Errorf("--time-zone %q is not known; it is a name such as UTC or Europe/Berlin", f.zone)
		}
	}
	if grow && f.ignoreExtra {
		return nil, opts, errors.New("--ignore-extra leaves out the columns that the other flag adds: use one of them")
	}
	text, err := f.text()
	if err != nil {
		return nil, opts, err
	}
	rows, err = intake.Open(ctx, files, table, intake.Options{Text: text, Add: grow, Drop: f.ignoreExtra, Zone: opts.TimeZone})
	return rows, opts, err
}

// list returns the names of the files.
func (f *fromFlags) list() (files []string, err error) {
	for _, name := range f.files {
		names := []string{name}
		if _, err := os.Stat(name); err != nil { // a name may have commas itself
			if names, err = csv.NewReader(strings.NewReader(name)).Read(); err != nil {
				return nil, fmt.Errorf("--from %q: %w", name, err)
			}
		}
		files = append(files, names...)
	}
	return files, nil
}

// text returns what the flags say of text.
func (f *fromFlags) text() (o textfile.Options, err error) {
	o.Encoding, o.Sheet = f.encoding, f.sheet
	if _, err := charset.Named(f.encoding); err != nil {
		return o, fmt.Errorf("--encoding: %w", err)
	}
	if o.Separator, err = textfile.ParseSeparator(f.separator); err != nil {
		return o, fmt.Errorf("--separator: %w", err)
	}
	if o.Dates, err = cell.ParseDates(f.dates); err != nil {
		return o, fmt.Errorf("--dates: %w", err)
	}
	switch f.decimal {
	case "":
	case ".", ",":
		o.Decimal = f.decimal[0]
	default:
		return o, fmt.Errorf("--decimal is %q: want . or ,", f.decimal)
	}
	if f.noHeader {
		o.Header = textfile.Absent
	}
	return o, nil
}
