package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/objstore"
)

// ClusterLake returns the lake that a cluster's jobs use, ready to be opened on this machine. Unlike in Lake, a
// WEIR_LAKE that names another place does not count.
func (t *Target) ClusterLake(ctx context.Context, client *api.Client) (string, error) {
	lake, err := Connection(ctx, client, "lake", "default")
	if err != nil {
		return "", err
	}
	root, err := t.locate(ctx, lake)
	if err != nil {
		return "", err
	}
	return t.reveal(root)
}

// locate returns the whole URL of the lake that a cluster has named. Every command gets it here, so that none opens
// the bucket at the provider's default endpoint. Options that this machine has for that place override the cluster's.
func (t *Target) locate(ctx context.Context, lake api.Connection) (string, error) {
	root := lake.Root
	for _, known := range []string{t.dev.Lake, t.given("lake")} {
		if known != "" && t.samePlace(known, lake.Root) {
			root = known
		}
	}
	own, ownHidden := objstore.PublicOptions(root)
	options, _ := objstore.PublicOptions("?" + lake.Options)
	revealed, _ := t.reveal(root) // a missing secret is reported when the lake is opened
	isURL := strings.Contains(root, "://")
	switch {
	case objstore.HasKMSKey(cmp.Or(revealed, root)):
		options.Del(objstore.KMSKeyOption)
	case lake.HiddenKMSKey || !isURL && options.Has(objstore.KMSKeyOption):
		return "", fmt.Errorf("the cluster encrypts %s with a KMS key, but keeps the key or the URL in a secret: set %s "+
			"to the whole URL, with %s", place(root), cli.Variable("lake"), objstore.KMSKeyOption)
	}
	if !isURL {
		return root, nil
	}
	for name := range own {
		options.Del(name)
	}
	hasOwnServer := strings.HasPrefix(root, "s3") &&
		cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL")) != ""
	switch {
	case own.Has("endpoint") || ownHidden: // another way to the same objects
		maps.DeleteFunc(options, func(name string, _ []string) bool { return name != objstore.KMSKeyOption })
	case hasOwnServer && (lake.HiddenEndpoint || isUnknownHost(ctx, options.Get("endpoint"))):
		options.Del("endpoint")
		fmt.Fprintf(t.cmd.ErrOrStderr(), "warning: using AWS_ENDPOINT_URL for %s, because this machine does not know "+
			"the cluster's endpoint; set %s to the whole URL to avoid this warning\n", place(root), cli.Variable("lake"))
	case lake.HiddenEndpoint:
		return "", fmt.Errorf("the cluster does not tell the endpoint of %s, because it contains a secret: set %s to "+
			"the whole URL", place(root), cli.Variable("lake"))
	}
	switch {
	case len(options) == 0:
		return root, nil
	case strings.Contains(root, "?"):
		return root + "&" + options.Encode(), nil
	}
	return root + "?" + options.Encode(), nil
}

// isUnknownHost reports whether an endpoint has a name that does not resolve here, as that of a Kubernetes service.
func isUnknownHost(ctx context.Context, endpoint string) bool {
	u, err := url.Parse(endpoint)
	if err != nil || u.Host == "" {
		return false
	}
	_, err = net.DefaultResolver.LookupHost(ctx, u.Hostname())
	failure, ok := errors.AsType[*net.DNSError](err)
	return ok && failure.IsNotFound
}

// samePlace reports whether two lakes differ only in their options, or in how they refer to secrets.
func (t *Target) samePlace(a, b string) bool {
	resolve := func(root string) string {
		if revealed, err := t.reveal(root); err == nil {
			root = revealed
		}
		return strings.Replace(place(root), "s3a://", "s3://", 1)
	}
	return resolve(a) == resolve(b)
}
