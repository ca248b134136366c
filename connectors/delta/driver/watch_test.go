package driver

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/objstore/meter"
	"github.com/weirstream/weir/internal/tablewatch"
)

// A source reads what a sink announces at once and reports that. While it waits, it makes two requests a minute.
func TestASourceFollowsAnnouncements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, requests := newStage(t), meter.New(0)
		s.store = meter.Table(requests, deltalake.NewMemoryStore(time.Now))
		outside, e := s.lake(nil), env[item](s, 0, 1, "path", "s3://lake/t")
		client := tablewatch.New(clock.Wall()).NewClient()
		ctx := tablewatch.NewContext(t.Context(), client)
		r := must(Source{Store: s.sink().Store}.Open(ctx, e, nil, maker[item]{}))
		defer r.Close()
		read := func() (rows int) {
			for range 20 { // a Poll ends with each file and each commit
				synctest.Wait()
				_, n, err := r.Poll(batchOf[item](), 100, nil)
				if err != nil {
					t.Fatal(err)
				}
				rows += n
			}
			return rows
		}
		read()

		w, c := s.writer(e, nil), must(s.sink().OpenCommitter(ctx, e))
		write(s, w, items(0, 3)...)
		prepared, _ := s.prepare(w, 0, 1)
		must(c.Commit(ctx, 1, prepared))
		c.Close()
		if n := read(); n != 0 {
			t.Fatalf("%d rows came without a notice", n)
		}
		said := client.Report().Writes[0]
		tables := map[string]control.Announcement{said.Table: {Version: said.Version, Written: true}}
		client.Notice(control.Notice{Interval: 10 * time.Second, Tables: tables})
		if n, told := read(), client.Changes(); n != 3 || told == nil || told.Reads[0].Changed != said.Version {
			t.Fatalf("%d rows came after the notice of version %d, and the job manager is told %+v", n, said.Version, told)
		}

		requests.Take()
		for range 61 {
			<-clock.After(clock.Wall(), 10*time.Second)
			r.Lag()
		}
		if log := requests.Take(); log.Count() > 20 || log.Count(meter.Put, meter.List) > 0 {
			t.Errorf("the requests of ten idle minutes:\n%v", log)
		}
		s.add(outside, items(3, 5))
		<-clock.After(clock.Wall(), tablewatch.LongestPause)
		if n := read(); n != 2 {
			t.Errorf("%d rows of an outside writer came, want 2", n)
		}
	})
}
