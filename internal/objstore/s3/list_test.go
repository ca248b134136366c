package s3

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/testenv"
)

// A listServer lists its keys in the order in which it has them.
type listServer struct {
	keys       []string
	page       int    // the most keys in an answer
	startAfter string // what it does with a start key: "filters", "ignores" or "rejects"
	folders    bool   // it lists only prefixes that end in a slash
	requests   int
}

func (s *listServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.requests++
	q := r.URL.Query()
	prefix, after := q.Get("prefix"), q.Get("start-after")
	if after != "" && s.startAfter == "rejects" || s.folders && !strings.HasSuffix(prefix, "/") {
		http.Error(w, "<Error><Code>NotImplemented</Code></Error>", http.StatusNotImplemented)
		return
	}
	keys := slices.DeleteFunc(slices.Clone(s.keys), func(key string) bool {
		return !strings.HasPrefix(key, prefix) || s.startAfter == "filters" && key <= after
	})
	from, _ := strconv.Atoi(q.Get("continuation-token"))
	most, _ := strconv.Atoi(q.Get("max-keys"))
	to := min(from+min(most, s.page), len(keys))
	fmt.Fprintf(w, "<ListBucketResult><IsTruncated>%t</IsTruncated><NextContinuationToken>%d</NextContinuationToken>", to < len(keys), to)
	for _, key := range keys[from:to] {
		fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>1</Size></Contents>", key)
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

// Whatever the server's order and page size, a listing has the first keys after the start key, in byte order.
func TestListingsAreSorted(t *testing.T) {
	t.Setenv("AWS_S3_DISABLE_EXPRESS_SESSION_AUTH", "true")
	for seed := range testenv.Seeds(200) {
		r := rand.New(rand.NewPCG(uint64(seed), 1))
		server := &listServer{page: []int{1, 7, 50, 1000}[r.IntN(4)], startAfter: []string{"filters", "ignores", "rejects"}[r.IntN(3)]}
		for i := range r.IntN(120) {
			server.keys = append(server.keys, fmt.Sprintf("lake/%c%03d", 'a'+r.IntN(2), i))
		}
		sorted := slices.Sorted(slices.Values(server.keys))
		r.Shuffle(len(server.keys), func(i, k int) { server.keys[i], server.keys[k] = server.keys[k], server.keys[i] })
		bucket := fmt.Sprint("b", seed)
		switch r.IntN(3) {
		case 0:
			server.keys = sorted
		case 1:
			bucket, server.folders = bucket+"--usw2-az1"+directorySuffix, true
		}
		s := open(t, Options{Bucket: bucket, Prefix: "lake", Endpoint: serve(t, server).Endpoint, AccessKey: "a", SecretKey: "s"})
		prefix, after, limit := []string{"", "a"}[r.IntN(2)], []string{"", "a040"}[r.IntN(2)], r.IntN(4)
		var want, got []string
		for _, key := range sorted {
			if key = strings.TrimPrefix(key, "lake/"); strings.HasPrefix(key, prefix) && key > after {
				want = append(want, key)
			}
		}
		for {
			page, err := s.List(t.Context(), prefix, after, limit*10)
			if err != nil || limit > 0 && len(page) > limit*10 {
				t.Fatalf("seed %d: %d keys: %v", seed, len(page), err)
			}
			for _, info := range page {
				got, after = append(got, info.Key), info.Key
			}
			if objstore.LastPage(page) {
				break
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("seed %d:\ngot  %v\nwant %v", seed, got, want)
		}
	}
}

// The first key of a sorted bucket costs one request, and that of an unsorted one is the smallest all the same.
func TestFirstKey(t *testing.T) {
	for order, requests := range map[string]int{"ascending": 1, "descending": 2} {
		server := &listServer{page: 1000, startAfter: "filters"}
		for i := range 500 {
			server.keys = append(server.keys, fmt.Sprintf("%03d", i))
		}
		if order == "descending" {
			slices.Reverse(server.keys)
		}
		s := open(t, Options{Bucket: order, Endpoint: serve(t, server).Endpoint, AccessKey: "a", SecretKey: "s"})
		page, err := s.List(t.Context(), "", "", 1)
		if err != nil || len(page) != 1 || page[0].Key != "000" || page[0].Last || server.requests != requests {
			t.Errorf("%s: got %v in %d requests: %v", order, page, server.requests, err)
		}
	}
}
