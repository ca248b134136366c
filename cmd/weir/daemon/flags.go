package daemon

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/weirstream/weir/cluster"
)

// AddKeys gives a command of a cluster's process its keys.
func AddKeys(f *pflag.FlagSet, k *cluster.KeyFiles) {
	f.StringVar(&k.CA, "tls-ca", "", "certificates of the authorities that the cluster trusts, created by weir ca")
	f.StringVar(&k.Cert, "tls-cert", "", "TLS certificate of this process, created by weir ca")
	f.StringVar(&k.Key, "tls-key", "", "private key of --tls-cert")
	f.StringVar(&k.Secret, "secret-file", "", "file with the cluster secret, or with one per line during a rotation; clients must then present the secret or a token")
}

// ErrKeepNone is the error for --keep-jobs 0.
var ErrKeepNone = errors.New("--keep-jobs 0: at least one ended job is kept; -1 keeps all")

// AddMetricsKeys adds the flag that lets metrics name hot keys.
func AddMetricsKeys(f *pflag.FlagSet, keys *bool) {
	f.BoolVar(keys, "metrics-keys", false, "add hot keys as a label to /metrics; keys are user data, and every viewer can read them there")
}
