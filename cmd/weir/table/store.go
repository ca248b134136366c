package table

import (
	"context"
	"os"
	"strings"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/internal/secret"
)

// openStore opens the folder or the URL of a table. A URL may refer to secrets.
func openStore(ctx context.Context, uri string) (deltalake.Store, error) {
	if !strings.Contains(uri, "://") {
		return cloud.Open(ctx, uri)
	}
	secrets := secret.New(os.Getenv(cli.Variable("secrets")))
	revealed, err := secrets.Reveal(uri)
	if err != nil {
		return nil, err
	}
	store, err := cloud.Open(ctx, revealed)
	return store, secrets.HideError(err)
}
