package meter

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/weirstream/weir/internal/objstore"
)

// Server serves a store as an S3 bucket of any name. It implements only the requests of Weir's S3 driver, and checks
// no credentials. Because the store can be a folder, tests can examine with other programs what was written.
func Server(s objstore.Store) http.Handler { return &server{store: s} }

type server struct {
	store objstore.Store
	parts objstore.Mem // of unfinished uploads, as UPLOAD/NUMBER
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	status, code := http.StatusInternalServerError, "InternalError"
	err := s.serve(w, r)
	switch {
	case err == nil:
		return
	case errors.Is(err, objstore.ErrNotFound):
		status, code = http.StatusNotFound, "NoSuchKey"
	case errors.Is(err, objstore.ErrExists):
		status, code = http.StatusPreconditionFailed, "PreconditionFailed"
	case errors.Is(err, errors.ErrUnsupported):
		status, code = http.StatusBadRequest, "NotImplemented"
	}
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, html.EscapeString(err.Error()))
}

func (s *server) serve(w http.ResponseWriter, r *http.Request) error {
	ctx, key, query := r.Context(), keyOf(r.URL.Path), r.URL.Query()
	switch source := r.Header.Get("X-Amz-Copy-Source"); {
	case source != "" && query.Has("uploadId"):
	case query.Has("list-type"):
		return s.list(w, r)
	case query.Has("uploads"):
		fmt.Fprintf(w, "<%s><UploadId>%s</UploadId></%[1]s>", "InitiateMultipartUploadResult", rand.Text())
		return nil
	case query.Has("partNumber"):
		return s.parts.Put(ctx, fmt.Sprintf("%s/%05s", query.Get("uploadId"), query.Get("partNumber")), r.Body, -1)
	case query.Has("uploadId"):
		return s.endUpload(w, r)
	case source != "":
		source, err := url.PathUnescape(source)
		if err == nil {
			err = s.store.Copy(ctx, key, keyOf(source))
		}
		if err == nil {
			fmt.Fprint(w, "<CopyObjectResult/>")
		}
		return err
	case r.Method == http.MethodGet || r.Method == http.MethodHead:
		return s.get(w, r)
	case r.Method == http.MethodPut:
		return s.put(r, r.Body)
	case r.Method == http.MethodDelete:
		return s.store.Delete(ctx, key)
	}
	return errors.ErrUnsupported
}

func (s *server) get(w http.ResponseWriter, r *http.Request) error {
	body, info, err := s.store.Get(r.Context(), keyOf(r.URL.Path))
	if err != nil {
		return err
	}
	defer body.Close()
	b, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	if len(b) == 0 && r.Header.Get("Range") != "" { // ServeContent would ignore the range
		w.WriteHeader(http.StatusRequestedRangeNotSatisfiable)
		return nil
	}
	w.Header().Set("ETag", strconv.Quote(info.ETag))
	http.ServeContent(w, r, "", info.ModTime, bytes.NewReader(b))
	return nil
}

func (s *server) put(r *http.Request, body io.Reader) error {
	if r.Header.Get("If-None-Match") == "*" {
		return s.store.PutIfAbsent(r.Context(), keyOf(r.URL.Path), body, -1)
	}
	return s.store.Put(r.Context(), keyOf(r.URL.Path), body, -1)
}

// endUpload completes or aborts a multipart upload.
func (s *server) endUpload(w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	var whole bytes.Buffer
	for part, err := range objstore.All(ctx, &s.parts, r.URL.Query().Get("uploadId")+"/", "") {
		if err != nil {
			return err
		}
		b, err := objstore.ReadAll(ctx, &s.parts, part.Key)
		if err := errors.Join(err, s.parts.Delete(ctx, part.Key)); err != nil {
			return err
		}
		whole.Write(b)
	}
	if r.Method == http.MethodDelete {
		return nil
	}
	err := s.put(r, &whole)
	if err == nil {
		fmt.Fprint(w, "<CompleteMultipartUploadResult/>")
	}
	return err
}

// listFolder is List with one entry for each folder below the prefix.
func (s *server) listFolder(ctx context.Context, prefix, after string, limit int) (page []objstore.Info, err error) {
	for len(page) < limit {
		if len(after) > len(prefix) && strings.HasSuffix(after, "/") {
			after += string(unicode.MaxRune)
		}
		next, err := s.store.List(ctx, prefix, after, 1)
		if len(next) == 0 {
			return page, err
		}
		if name, _, isFolder := strings.Cut(next[0].Key[len(prefix):], "/"); isFolder {
			next[0].Key = prefix + name + "/"
		}
		page, after = append(page, next[0]), next[0].Key
	}
	return page, nil
}

func (s *server) list(w http.ResponseWriter, r *http.Request) error {
	query := r.URL.Query()
	limit, err := strconv.Atoi(query.Get("max-keys"))
	if err != nil || limit < 1 || limit > pageSize {
		limit = pageSize
	}
	after := cmp.Or(query.Get("continuation-token"), query.Get("start-after"))
	list := s.store.List
	if query.Get("delimiter") == "/" {
		list = s.listFolder
	}
	page, err := list(r.Context(), query.Get("prefix"), after, limit+1)
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "<ListBucketResult><EncodingType>url</EncodingType><IsTruncated>%t</IsTruncated>", len(page) > limit)
	if len(page) > limit {
		page = page[:limit]
		fmt.Fprintf(w, "<NextContinuationToken>%s</NextContinuationToken>", html.EscapeString(page[limit-1].Key))
	}
	for _, o := range page {
		if strings.HasSuffix(o.Key, "/") {
			fmt.Fprintf(w, "<CommonPrefixes><Prefix>%s</Prefix></CommonPrefixes>", url.QueryEscape(o.Key))
			continue
		}
		fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size><ETag>%q</ETag><LastModified>%s</LastModified></Contents>",
			url.QueryEscape(o.Key), o.Size, o.ETag, o.ModTime.UTC().Format(time.RFC3339))
	}
	fmt.Fprint(w, "</ListBucketResult>")
	return nil
}
