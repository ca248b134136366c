package catalog_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/audit"
)

const day = 24 * time.Hour

func TestAuditQueryMatches(t *testing.T) {
	lake := newAuditedLake(t)
	l, at := lake.process(), lake.Now()
	read := catalog.Event{Action: "read", On: catalog.OnTable("shop", "new-orders"), View: "r&d.v"}
	l.Record(audit.Actor{Who: "Änna@x.com", ID: "token:A1"}, read)
	l.Close()
	for q, want := range map[audit.Query]int{
		{Since: at, Until: at.Add(1)}: 1, {Since: at.Add(1)}: 0, {Until: at}: 0,
		{User: "änna@X.com"}: 1, {User: "token:A1"}: 1, {User: "änna"}: 0, {User: "shop"}: 0,
		{Object: "Shop.new-orders"}: 1, {Object: "shop"}: 1, {Object: "r&d.v"}: 1,
		{Object: "orders"}: 0, {Object: "shop.v"}: 0, {Object: "x.com"}: 0, {Object: "shop", User: "ben"}: 0,
	} {
		if got := lake.search(q, 5).Entries; len(got) != want {
			t.Errorf("%+v: got %v, want %d", q, got, want)
		}
	}
}

// The pages of a search have every match once, whichever writes and merges have failed.
func TestAuditSearchAgainstModel(t *testing.T) {
	random, lake := rand.New(rand.NewPCG(1, 2)), newAuditedLake(t)
	logs := []*audit.Log{lake.process(), lake.process(), lake.process()}
	var all []audit.Entry
	for i := range 400 {
		lake.failure = []error{nil, nil, nil, errors.New("no response")}[random.IntN(4)]
		lake.keeps = random.IntN(2) == 0
		lake.Advance([]time.Duration{0, time.Microsecond, time.Second, time.Minute, 3 * time.Hour}[random.IntN(5)])
		all = append(all, audit.Entry{At: lake.Now(), Actor: audit.Actor{Who: fmt.Sprint("u", i%2)}, Status: i})
		logs[random.IntN(len(logs))].Add(all[i])
	}
	lake.failure = nil
	lake.Advance(30 * time.Second)
	for range 20 {
		q := audit.Query{Since: all[random.IntN(200)].At, Until: all[200+random.IntN(200)].At, User: "u1"}
		var got, want []int
		for _, e := range all {
			if q.Matches(e) {
				want = append(want, e.Status)
			}
		}
		for rest := q; !rest.Until.IsZero(); {
			page := lake.search(rest, 1+random.IntN(40))
			for _, e := range page.Entries {
				got = append(got, e.Status)
			}
			rest.Until = page.Next
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Fatalf("%+v: got %v, want %v", q, got, want)
		}
	}
}

// A day costs a search one request, however many batches it had.
func TestAuditRequestsOfASearch(t *testing.T) {
	const days, batches = 100, 12
	lake := newAuditedLake(t)
	l, start := lake.process(), lake.Now().Truncate(day)
	for i := range days * batches {
		l.Add(audit.Entry{At: lake.Now(), What: "read TABLE s.t" + strconv.Itoa(i)})
		lake.Advance(day / batches)
	}
	for _, tt := range []struct {
		query         audit.Query
		entries, gets int
	}{
		{audit.Query{}, 50, 32},
		{audit.Query{Since: start.Add(7 * day), Until: start.Add(9 * day)}, 2 * batches, 2},
		{audit.Query{Object: "s.t3"}, 1, days + 1},
	} {
		lake.gets.Store(0)
		if got := len(lake.search(tt.query, 50).Entries); got != tt.entries || int(lake.gets.Load()) != tt.gets {
			t.Errorf("%+v: got %d entries with %d requests", tt, got, lake.gets.Load())
		}
	}
}

func TestAuditBatchAcrossMidnight(t *testing.T) {
	lake := newAuditedLake(t)
	l, midnight := lake.process(), lake.Now().Truncate(day)
	l.Add(audit.Entry{At: midnight})
	l.Add(audit.Entry{At: midnight.Add(-1)})
	l.Close()
	for _, q := range []audit.Query{{Until: midnight}, {Since: midnight}} {
		if got := lake.search(q, 5); len(got.Entries) != 1 {
			t.Errorf("%+v: got %v", q, got)
		}
	}
}
