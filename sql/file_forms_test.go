package sql

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

// This file writes one table in the forms that programs and spreadsheets give it.

type sale struct {
	id, cents int
	day       time.Time
	paid      bool
	note      string
}

func (s sale) String() string {
	return fmt.Sprintf("%d|%s|%d.%02d|%s|%t", s.id, s.note, s.cents/100, s.cents%100, s.day.Format(time.DateOnly), s.paid)
}

// randomSales starts with a row that shows how numbers and dates are written.
func randomSales(r *rand.Rand) []sale {
	pieces := []string{"Zoë", ",", ";", "\t", "|", `"`, "\n", " ", "007", "'", "}", "]", `C:\tmp`}
	sales := []sale{{0, 123456, time.Date(2026, 1, 31, 0, 0, 0, 0, time.UTC), true, "Köln"}}
	for id := range 5 {
		note := "x"
		for range r.IntN(5) {
			note += pieces[r.IntN(len(pieces))]
		}
		sales = append(sales, sale{id + 1, r.IntN(1e6), sales[0].day.AddDate(0, 0, r.IntN(300)), r.IntN(2) == 0, note})
	}
	return sales
}

// A saleFile is some sales in one form.
type saleFile struct {
	format, content string
	encoding        string // that must be named
	want            string // the rows, or a part of the error
	refused         bool
}

// A chooser picks every choice of each question once before it repeats one, in an order of its own for each question.
type chooser struct {
	*rand.Rand
	left map[string][]int
}

func (c chooser) pick(choices ...string) string {
	key := strings.Join(choices, "\x00")
	if len(c.left[key]) == 0 {
		c.left[key] = c.Perm(len(choices))
	}
	i := c.left[key][0]
	c.left[key] = c.left[key][1:]
	return choices[i]
}

func (c chooser) csv(sales []sale) string {
	separator, end := c.pick(",", ";", "\t", "|"), c.pick("\n", "\r\n", "\r")
	quoteAll, ragged := c.pick("all", "some") == "all", c.pick("even", "short", "padded")
	line := func(cells ...string) string {
		for i, text := range cells {
			if quoteAll || strings.ContainsAny(text, separator+"\"\n") {
				cells[i] = `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
			}
		}
		return strings.Join(cells, separator) + end
	}
	text := strings.NewReplacer("$", end, ";", separator).Replace(c.pick("", "sep=;$", "Sales$$", "Sales;;;;;$"))
	text += line(strings.Split(c.pick("id,note,price,sold_on,paid,spare", "ID,Note,Price,Sold On,Paid,Spare"), ",")...)
	signs := c.pick(".", ",", ".,", ",.")
	dates := c.pick(time.DateOnly, "02.01.2006", "1/2/2006", "02/01/2006", "2 Jan 2006")
	truths := strings.Fields(c.pick("true false", "TRUE FALSE", "WAHR FALSCH"))
	for _, s := range sales {
		price := fmt.Sprintf("%d%c%02d", s.cents/100, signs[0], s.cents%100)
		if s.cents >= 1e5 {
			price = price[:1] + signs[1:] + price[1:]
		}
		paid := map[bool]string{true: truths[0], false: truths[1]}[s.paid]
		cells := []string{fmt.Sprint(s.id), s.note, price, s.day.Format(dates), paid, "", ""}
		text += line(cells[:map[string]int{"short": 5, "even": 6, "padded": 7}[ragged]]...)
	}
	return strings.TrimSuffix(text, end) + strings.ReplaceAll(c.pick("", "$", "$$"), "$", end)
}

func (c chooser) json(sales []sale) string {
	layout := c.pick("lines", "array", "pretty array", "pretty", "joined")
	var objects []string
	for _, s := range sales {
		object := fmt.Sprintf(`{"id":%d,"note":%q,"price":%d.%02d,"sold_on":%q,"paid":%t,"spare":null}`,
			s.id, s.note, s.cents/100, s.cents%100, s.day.Format(time.DateOnly), s.paid)
		var indented bytes.Buffer
		if strings.HasPrefix(layout, "pretty") && json.Indent(&indented, []byte(object), "", "  ") == nil {
			object = indented.String()
		}
		objects = append(objects, object)
	}
	text := strings.Join(objects, "\n") + "\n \n"
	switch layout {
	case "array":
		text = "[" + strings.Join(objects, ",") + "]"
	case "pretty array":
		text = "[\n" + strings.Join(objects, ",\n") + "\n]\n"
	case "joined":
		text = strings.Join(objects, "")
	}
	return strings.ReplaceAll(text, "\n", c.pick("\n", "\r\n"))
}

func (c chooser) file(format string) (f saleFile, err error) {
	sales := randomSales(c.Rand)
	f = saleFile{format: format, want: fmt.Sprint(sales)}
	if format == "csv" {
		f.content = c.csv(sales)
	} else {
		f.content = c.json(sales)
	}
	switch name := c.pick("utf-8", "marked", "utf-16le", "utf-16be", "windows-1252"); name {
	case "marked":
		f.content = "\ufeff" + f.content
	case "utf-16le", "utf-16be":
		f.content, err = unicode.UTF16(name == "utf-16le", unicode.UseBOM).NewEncoder().String(f.content)
	case "windows-1252":
		f.encoding = name
		f.content, err = charmap.Windows1252.NewEncoder().String(f.content)
		return f, err // HTTP names the charset only of a body that is text
	}
	var packed strings.Builder
	var w io.WriteCloser = gzip.NewWriter(&packed)
	switch c.pick("none", "gzip", "zstd") {
	case "none":
		return f, err
	case "zstd":
		w, _ = zstd.NewWriter(&packed, zstd.WithEncoderConcurrency(1))
	}
	_, writeErr := io.WriteString(w, f.content)
	err = errors.Join(err, writeErr, w.Close())
	f.content = packed.String()
	return f, err
}

func refusedFiles() (files []saleFile) {
	for line, want := range map[string]string{
		"1,x,1.50,03/04/2026,true,":       "has the day or the month first",
		"1,x,1.50,31.01.26,true,":         "has a year of two digits",
		"1,x,1.50,2026-01-31,true,,extra": "more than the 6 cells of the header",
		`1,"x,1.50,2026-01-31,true,`:      "the quote is not closed",
		"1,K\xf6ln,1.50,2026-01-31,true,": "byte 0xf6 would be ö in Windows-1252",
	} {
		files = append(files, saleFile{"csv", "id,note,price,sold_on,paid,spare\n" + line + "\n", "", want, true})
	}
	return append(files, saleFile{"json", `[{"id":1},`, "", "the JSON array does not end", true})
}
