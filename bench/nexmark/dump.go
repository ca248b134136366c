package nexmark

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"

	"github.com/weirstream/weir/stream"
)

// DumpEvents writes the first n events as person.parquet, auction.parquet and
// bid.parquet into a folder.
func DumpEvents(g *Generator, n int64, folder string) (err error) {
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	persons, err := create(filepath.Join(folder, "person.parquet"), reflect.TypeFor[Person]())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, persons.close()) }()
	auctions, err := create(filepath.Join(folder, "auction.parquet"), reflect.TypeFor[Auction]())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, auctions.close()) }()
	bids, err := create(filepath.Join(folder, "bid.parquet"), reflect.TypeFor[Bid]())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, bids.close()) }()
	for i := range n {
		var e Event
		g.Fill(i, &e)
		switch {
		case e.Person != nil:
			err = persons.add(*e.Person)
		case e.Auction != nil:
			err = auctions.add(*e.Auction)
		default:
			err = bids.add(e.Bid)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// eachRow calls f with the rows of an answer. The files of one subtask come in the
// order in which it wrote them, so the last row of a key is its newest version.
func eachRow(folder string, elem reflect.Type, f func(any) error) error {
	files, err := filepath.Glob(filepath.Join(folder, "part-*.json*"))
	if err != nil {
		return err
	}
	slices.Sort(files) // by subtask, then epoch
	for _, path := range files {
		if err := eachLine(path, elem, f); err != nil {
			return fmt.Errorf("nexmark: %s: %w", path, err)
		}
	}
	return nil
}

func eachLine(path string, elem reflect.Type, f func(any) error) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		row := reflect.New(elem)
		if err := json.Unmarshal(lines.Bytes(), row.Interface()); err != nil {
			return err
		}
		if err := f(row.Elem().Interface()); err != nil {
			return err
		}
	}
	return lines.Err()
}

// allRows converts the answer of a query that never takes a row back.
func allRows[T any](folder, file string) (rows int64, err error) {
	return convertAll(folder, file, reflect.TypeFor[T](), reflect.TypeFor[T](), unchanged)
}

func unchanged(row any) (any, error) { return row, nil }

// mapRows is allRows for rows that are something else in the Parquet file.
func mapRows[T, Out any](f func(T) (Out, error)) func(folder, file string) (int64, error) {
	return func(folder, file string) (int64, error) {
		convert := func(row any) (any, error) { return f(row.(T)) }
		return convertAll(folder, file, reflect.TypeFor[T](), reflect.TypeFor[Out](), convert)
	}
}

func convertAll(folder, file string, from, to reflect.Type, f func(any) (any, error)) (rows int64, err error) {
	t, err := create(file, to)
	if err != nil {
		return 0, err
	}
	defer func() { err, rows = errors.Join(err, t.close()), t.n }()
	return 0, eachRow(folder, from, func(row any) error {
		out, err := f(row)
		if err != nil {
			return err
		}
		return t.add(out)
	})
}

// lastRows converts the answer of a query whose rows replace those of their key.
func lastRows[T any](key func(T) any) func(folder, file string) (int64, error) {
	return func(folder, file string) (int64, error) {
		return convertLast(folder, file, reflect.TypeFor[T](), func(row any) any { return key(row.(T)) })
	}
}

func convertLast(folder, file string, elem reflect.Type, key func(any) any) (rows int64, err error) {
	t, err := create(file, elem)
	if err != nil {
		return 0, err
	}
	defer func() { err, rows = errors.Join(err, t.close()), t.n }()
	last := map[any]int{}
	var all []any
	if err := eachRow(folder, elem, func(row any) error {
		k := key(row)
		i, ok := last[k]
		if !ok {
			i = len(all)
			all, last[k] = append(all, row), i
		}
		all[i] = row
		return nil
	}); err != nil {
		return 0, err
	}
	for _, row := range all {
		if err := t.add(row); err != nil {
			return 0, err
		}
	}
	return 0, nil
}

// q1Parquet is Q1Row with its price as unscaled thousandths.
type q1Parquet struct {
	Auction  int64  `parquet:"auction"`
	Bidder   int64  `parquet:"bidder"`
	Price    int64  `parquet:"price,decimal(3:18)"`
	DateTime int64  `parquet:"date_time,timestamp(microsecond:local)"`
	Extra    string `parquet:"extra"`
}

func q1ToParquet(r Q1Row) (q1Parquet, error) {
	price, err := thousandths(r.Price)
	return q1Parquet{r.Auction, r.Bidder, price, r.DateTime, r.Extra}, err
}

type q14Parquet struct {
	q1Parquet
	BidTimeType string `parquet:"bid_time_type"`
	CCounts     int64  `parquet:"c_counts"`
}

func q14ToParquet(r Q14Row) (q14Parquet, error) {
	first, err := q1ToParquet(r.Q1Row)
	return q14Parquet{first, r.BidTimeType, r.CCounts}, err
}

func thousandths(d stream.Decimal) (int64, error) {
	d, err := d.Rescale(3)
	if err != nil {
		return 0, err
	}
	hi, lo := d.Parts()
	if hi != 0 || lo > 1e18 {
		return 0, fmt.Errorf("price %v has more than 18 digits", d)
	}
	return int64(lo), nil
}
