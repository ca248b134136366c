package s3

// A Store lists keys in byte order, but a server need not: Amazon's directory buckets do not, for example. A listing
// that is complete is simply sorted here. A truncated one is a valid first page only if the server sorts, and that is
// believed only of a page with enough keys, all in order. Otherwise the whole prefix is read and sorted.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/weirstream/weir/internal/objstore"
)

const (
	maxPage = 1000
	// orderSample is the number of keys that show a server to be sorting. By chance, one listing in 10^18 would pass.
	orderSample = 20
	// directorySuffix ends the name of each directory bucket.
	directorySuffix = "--x-s3"
)

// unorderedBuckets has the bucketID of each bucket that was found not to sort. It belongs to the process, because every
// table opens a store of its own.
var unorderedBuckets sync.Map

// errUnordered reports that the server cannot list in order from a key.
var errUnordered = errors.New("the listing is not sorted")

// A listing is what the server has answered so far.
type listing struct {
	objects []objstore.Info // that the caller has asked for, in the server's order
	more    bool            // the server has further keys

	count                  int    // of all keys and folders, also those that are left out
	lastObject, lastFolder string // the server sorts the two apart
	unordered              bool
}

// List implements objstore.Store. Keys that no store takes, such as the folder marks of other tools, are left out.
func (s *Store) List(ctx context.Context, prefix, startAfter string, limit int) ([]objstore.Info, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	var l *listing
	err := errUnordered
	if _, known := unorderedBuckets.Load(s.bucketID); !known && !strings.HasSuffix(s.opts.Bucket, directorySuffix) {
		l, err = s.listPage(ctx, prefix, startAfter, limit)
	}
	if errors.Is(err, errUnordered) {
		unorderedBuckets.Store(s.bucketID, true)
		l, err = s.listAll(ctx, prefix, startAfter)
	}
	if err != nil {
		return nil, err
	}
	page := l.objects
	slices.SortFunc(page, func(a, b objstore.Info) int { return strings.Compare(a.Key, b.Key) })
	page = slices.CompactFunc(page, func(a, b objstore.Info) bool { return a.Key == b.Key }) // a folder on two pages
	switch {
	case limit > 0 && len(page) > limit:
		page = page[:limit]
	case len(page) > 0:
		page[len(page)-1].Last = !l.more
	}
	return page, nil
}

// listPage returns the first keys after startAfter, or errUnordered.
func (s *Store) listPage(ctx context.Context, prefix, startAfter string, limit int) (*listing, error) {
	if limit <= 0 {
		limit = maxPage
	}
	in := s.listInput(ctx, s.base+prefix, min(max(limit, orderSample), maxPage))
	if startAfter != "" {
		in.StartAfter = aws.String(s.base + startAfter)
	}
	l := new(listing)
	for {
		err := s.listMore(ctx, in, prefix, startAfter, l)
		answer, refused := errors.AsType[*awshttp.ResponseError](err)
		switch {
		case l.unordered, refused && answer.HTTPStatusCode() == http.StatusNotImplemented && startAfter != "":
			return nil, errUnordered
		case err != nil:
			return nil, err
		case in.ContinuationToken == nil, len(l.objects) > 0 && l.count >= orderSample:
			return l, nil
		}
	}
}

// listAll returns all keys after startAfter, and relies on no order. It sends no start key, which such a server may
// reject, or take for a place in its own order.
func (s *Store) listAll(ctx context.Context, prefix, startAfter string) (*listing, error) {
	asked := s.base + prefix
	if strings.HasSuffix(s.opts.Bucket, directorySuffix) { // which lists only whole folders
		asked = asked[:strings.LastIndexByte(asked, '/')+1]
	}
	in, l := s.listInput(ctx, asked, maxPage), new(listing)
	for {
		err := s.listMore(ctx, in, prefix, startAfter, l)
		if err != nil || in.ContinuationToken == nil {
			return l, err
		}
	}
}

func (s *Store) listInput(ctx context.Context, prefix string, keys int) *s3.ListObjectsV2Input {
	in := &s3.ListObjectsV2Input{Bucket: &s.opts.Bucket, Prefix: &prefix, MaxKeys: aws.Int32(int32(keys)),
		EncodingType: types.EncodingTypeUrl} // XML cannot hold every key that others may have put here
	if objstore.WantsFolders(ctx) {
		in.Delimiter = aws.String("/")
	}
	return in
}

// listMore adds one answer to a listing, and makes in the request for the next. Its token is nil if there is none.
func (s *Store) listMore(ctx context.Context, in *s3.ListObjectsV2Input, prefix, startAfter string, l *listing) error {
	out, err := s.client.ListObjectsV2(ctx, in)
	if err != nil {
		return s.fail(ctx, reading, "list", prefix, err)
	}
	objects := len(out.Contents)
	for _, folder := range out.CommonPrefixes {
		out.Contents = append(out.Contents, types.Object{Key: folder.Prefix})
	}
	for i, o := range out.Contents {
		name, isFolder := aws.ToString(o.Key), i >= objects
		if out.EncodingType == types.EncodingTypeUrl { // the server knows it
			if name, err = url.QueryUnescape(name); err != nil {
				return fmt.Errorf("objstore/s3: list %s: key %q: %w", s.name(prefix), aws.ToString(o.Key), err)
			}
		}
		last := &l.lastObject
		if isFolder {
			last = &l.lastFolder
		}
		l.count, l.unordered, *last = l.count+1, l.unordered || name < *last, name
		key, inStore := strings.CutPrefix(name, s.base)
		wanted := inStore && key > startAfter && strings.HasPrefix(key, prefix)
		if wanted && (isFolder || objstore.Listable(ctx, key, aws.ToInt64(o.Size), objstore.CheckKey)) {
			l.objects = append(l.objects, objstore.Info{Key: key, Size: aws.ToInt64(o.Size), ModTime: aws.ToTime(o.LastModified), ETag: etag(o.ETag)})
		}
	}
	// A server that does not say whether it has more is asked again, until its answer is empty.
	l.more, in.ContinuationToken = out.IsTruncated == nil || *out.IsTruncated, nil
	if aws.ToBool(out.IsTruncated) {
		in.ContinuationToken = out.NextContinuationToken
	}
	if aws.ToBool(out.IsTruncated) && in.ContinuationToken == nil && len(l.objects) == 0 {
		return fmt.Errorf("objstore/s3: list %s: the server has truncated its answer without a continuation token", s.name(prefix))
	}
	return nil
}
