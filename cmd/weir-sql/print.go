package main

import (
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/sql"
)

// A format is how results are printed.
type format string

func (f *format) Set(text string) error {
	switch text {
	case "table", "json", "csv", "parquet", "chart":
		*f = format(text)
		return nil
	}
	return errors.New("want table, json, csv, parquet or chart")
}

func (f *format) String() string { return string(*f) }

// Type names the value in the help.
func (f *format) Type() string { return "format" }

// widest is how much of a cell a table shows.
const widest = 200

// A printer is the sql.Output of the command. What statements did goes to the standard
// error, so that the output is rows alone.
type printer struct {
	w    io.Writer
	as   format
	cols []sql.Column
	grid *cli.Grid
	draw *chart
	csv  *csv.Writer
	rows int

	escapeFormulas bool
}

// Columns implements sql.Output, as do the others.
func (p *printer) Columns(cols []sql.Column) error {
	p.cols, p.rows = cols, 0
	head := make([]string, len(cols))
	for i, c := range cols {
		head[i] = c.Name
	}
	switch p.as {
	case "chart":
		var err error
		p.draw, err = newChart(cols)
		return err
	case "table":
		p.grid = cli.NewGrid(p.w, head, widest)
	case "csv":
		p.csv = csv.NewWriter(p.w)
		return p.writeCSV(head)
	}
	return nil
}

// Row prints a row.
func (p *printer) Row(values []any) error {
	p.rows++
	if p.as == "json" {
		return p.object(values)
	}
	if p.as == "chart" {
		return p.draw.row(values)
	}
	if len(p.cols) == 2 && p.cols[0].Name == "explain_key" {
		_, err := fmt.Fprintln(p.w, values[1]) // a drawing of several lines
		p.grid = nil
		return err
	}
	if text, ok := values[0].(string); ok && p.as == "table" && len(p.cols) == 1 && p.cols[0].Name == "statement" && strings.Contains(text, "\n") {
		_, err := fmt.Fprintln(p.w, text) // of SHOW CREATE TABLE, to be taken as it is
		p.grid = nil
		return err
	}
	cells := make([]string, len(values))
	for i, v := range values {
		if cells[i] = sql.Text(v, p.cols[i].Type); v == nil && p.as == "table" {
			cells[i] = "NULL"
		}
	}
	if p.as == "csv" {
		return p.writeCSV(cells)
	}
	return p.grid.Row(cells)
}

func (p *printer) writeCSV(cells []string) error {
	if p.escapeFormulas {
		for i := range cells {
			cells[i] = cell.EscapeFormula(cells[i])
		}
	}
	return p.csv.Write(cells)
}

// End ends a result.
func (p *printer) End() error {
	switch {
	case p.as == "chart":
		return p.draw.print(p.w)
	case p.as == "csv":
		p.csv.Flush()
		return p.csv.Error()
	case p.grid != nil:
		return p.grid.End()
	}
	return nil
}

// Done says what a statement did.
func (p *printer) Done(text string, _ int64) error {
	_, err := fmt.Fprintln(os.Stderr, text)
	return err
}

// object writes a row as an object, columns in order.
func (p *printer) object(values []any) error {
	var b strings.Builder
	for i, v := range values {
		key, err := json.Marshal(p.cols[i].Name)
		if err != nil {
			return err
		}
		value, err := json.Marshal(sql.JSON(v, p.cols[i].Type))
		if err != nil {
			return err
		}
		b.WriteString(",{"[min(1, max(0, 1-i)):][:1])
		b.Write(key)
		b.WriteByte(':')
		b.Write(value)
	}
	_, err := fmt.Fprintln(p.w, b.String()+"}")
	return err
}
