package main

import (
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/secret"
)

// addKeys gives a command of a cluster's process its keys.
func addKeys(f *pflag.FlagSet, k *cluster.KeyFiles) {
	f.StringVar(&k.CA, "tls-ca", "", "certificates of the authorities that the cluster trusts, created by weir ca")
	f.StringVar(&k.Cert, "tls-cert", "", "TLS certificate of this process, created by weir ca")
	f.StringVar(&k.Key, "tls-key", "", "private key of --tls-cert")
	f.StringVar(&k.Secret, "secret-file", "", "file with the cluster secret, or with one per line during a rotation; clients must then present the secret or a token")
}

// addSecrets says where parameters and settings find what they name as secret:NAME.
func addSecrets(f *pflag.FlagSet, dir *string) {
	f.StringVar(dir, "secrets", secret.DefaultDir, "folder with one file for each secret that parameters and settings refer to as secret:NAME")
}
