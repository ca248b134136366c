package driver

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	httpdecl "github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
)

// searching gives tests the address of a real OpenSearch and a new index of prices, and what kills the server.
func searching(t *testing.T) (url, name string, crash func()) {
	t.Helper()
	testenv.Server(t, "opensearch", "WEIR_OPENSEARCH")
	url, name = indexes(t)
	return url, name, batchtest.Restart(t, "opensearch", "kill9", url)
}

// A server that does not keep to the keys of batches and is killed has each row that was posted at least once. Its pages give
// each document once, though it is killed between them and the reader begins anew.
func TestKilled(t *testing.T) {
	testenv.QuickPart(t, "connectors")
	url, name, crash := searching(t)
	o := batchtest.Open[price](t, Sink{}, httpdecl.To(url+"/"+name+"/_doc", httpdecl.Batch(1)), t.TempDir())
	const sent = 400
	var rows []price
	for i := range sent {
		rows = append(rows, price{fmt.Sprint("A", i), int64(i)})
	}
	handles, died := o.Prepare(rows...), make(chan struct{})
	go func() {
		defer close(died)
		crash()
	}()
	if err := o.Commit(handles); err != nil {
		t.Fatal(err)
	}
	<-died
	there := documents(t, url, name)

	d := &batchtest.Desk{T: t}
	pages := httpdecl.Source(url+"/"+name+"/_search?size=1&sort=cents", stream.Raw(), httpdecl.Items("$.hits.hits[*]._source"), httpdecl.PageNumber("from", 0))
	var at []dataflow.SplitState
	var got []int64
	for ended := false; !ended; {
		r, err := d.Open(Source{}, pages, at)
		if err != nil {
			t.Fatal(err)
		}
		rows, _ := d.Take(r, 150)
		for _, text := range rows {
			var p price
			if err := json.Unmarshal([]byte(text), &p); err != nil {
				t.Fatal(err)
			}
			got = append(got, p.Cents)
		}
		at, ended = r.Snapshot(), r.Ended()
		if len(got) == 150 {
			crash()
			d.Take(r, 10) // no checkpoint has them
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
	}
	distinct := slices.Compact(slices.Clone(got))
	if len(got) != there || len(distinct) != sent || !slices.IsSorted(got) || there > sent+2 {
		t.Errorf("%d rows were sent, the index has %d documents, and %d came, of %d rows", sent, there, len(got), len(distinct))
	}
}
