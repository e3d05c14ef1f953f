package objectstore

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/textfile"
)

// The names of the keys, in the environment and, in any case, in a file.
const (
	idName     = "AWS_ACCESS_KEY_ID"
	secretName = "AWS_SECRET_ACCESS_KEY"
	tokenName  = "AWS_SESSION_TOKEN"
	fileName   = "AWS_SHARED_CREDENTIALS_FILE"
)

const keysAdvice = "set " + idName + " and " + secretName + ", or name a file with them in " + fileName +
	", or add role=true to the URL for the role of the machine or pod"

// keySource is a [credentials.Provider]. Unlike the library's chain, it runs no program that a file names, quotes no
// line of a file, and asks a metadata service only on request.
type keySource struct {
	role *credentials.IAM // nil unless the URL asks for it
	last atomic.Pointer[foundKeys]
	// askAgainAt is when a role is asked again that has failed to renew its keys. The library's lock guards it.
	askAgainAt time.Time
}

// askAgainAfter keeps a metadata service that hangs from delaying every request.
const askAgainAfter = 30 * time.Second

// foundKeys are keys, and where they come from.
type foundKeys struct {
	credentials.Value
	origin string
}

// A keysError says why there are no keys.
type keysError struct{ error }

// IsExpired implements [credentials.Provider]. A file is read for each request, so new keys need no restart.
func (k *keySource) IsExpired() bool {
	return k.role == nil || k.role.IsExpired() && time.Now().After(k.askAgainAt)
}

// Retrieve implements [credentials.Provider].
func (k *keySource) Retrieve() (credentials.Value, error) { return k.RetrieveWithCredContext(nil) }

// RetrieveWithCredContext implements [credentials.Provider].
func (k *keySource) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	keys, err := k.find(cc)
	if err == nil && (keys.AccessKeyID == "" || keys.SecretAccessKey == "") {
		err = fmt.Errorf("the keys in %s are incomplete: both %s and %s are needed", keys.origin, idName, secretName)
	}
	if err != nil {
		return credentials.Value{}, &keysError{err}
	}
	k.last.Store(&keys)
	return keys.Value, nil
}

func (k *keySource) find(cc *credentials.CredContext) (foundKeys, error) {
	if k.role != nil {
		return k.askRole(cc)
	}
	if variable(idName)+variable(secretName) != "" {
		return foundKeys{keysOf(variable), "the environment"}, nil
	}
	name := variable(fileName)
	if strings.ContainsAny(name, "\n=") { // an error about the file would show the keys
		return foundKeys{}, errors.New(fileName + " must be the name of a file, and not its content")
	}
	isDefault := name == ""
	if isDefault {
		home, _ := os.UserHomeDir() // without one, the file is not found
		name = filepath.Join(cmp.Or(home, "/"), ".aws", "credentials")
	}
	text, err := textfile.Read(name)
	switch {
	case isDefault && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission)):
		return foundKeys{}, errors.New("there are no keys: " + keysAdvice)
	case err != nil:
		return foundKeys{}, fmt.Errorf("the keys can't be read: %w; correct the file or %s", err, fileName)
	}
	profile := cmp.Or(variable("AWS_PROFILE"), "default")
	values := parseProfile(string(text), profile)
	return foundKeys{keysOf(func(name string) string { return values[name] }), name + " [" + profile + "]"}, nil
}

// askRole renews the keys of the role. The library asks long before they expire, so the last ones outlast a failure.
func (k *keySource) askRole(cc *credentials.CredContext) (foundKeys, error) {
	value, err := k.role.RetrieveWithCredContext(cc)
	if err == nil {
		return foundKeys{value, "the role"}, nil
	}
	if last := k.last.Load(); last != nil && time.Now().Before(last.Expiration) {
		k.askAgainAt = time.Now().Add(min(askAgainAfter, time.Until(last.Expiration)))
		return *last, nil
	}
	return foundKeys{}, fmt.Errorf("the role of this machine or pod gives no keys (%w): attach one, or remove role=true",
		err)
}

func keysOf(value func(name string) string) credentials.Value {
	return credentials.Value{
		AccessKeyID: value(idName), SecretAccessKey: value(secretName), SessionToken: value(tokenName),
		SignerType: credentials.SignatureV4,
	}
}

// parseProfile returns the values of a profile, with their names in upper case. Lines before the first section belong
// to every profile, so a file of variables will do as well.
func parseProfile(text, profile string) map[string]string {
	values := make(map[string]string)
	isMeant := true
	for line := range strings.Lines(text) {
		line = strings.TrimPrefix(strings.TrimSpace(line), "export ")
		if section, ok := strings.CutPrefix(line, "["); ok {
			section, _, _ = strings.Cut(section, "]")
			isMeant = strings.TrimSpace(strings.TrimPrefix(section, "profile ")) == profile
		} else if name, value, ok := strings.Cut(line, "="); ok && isMeant {
			values[strings.ToUpper(strings.TrimSpace(name))] = cmdline.WithoutQuotes(value)
		}
	}
	return values
}

// origin says where the last keys came from.
func (k *keySource) origin() string { return cmp.Or(k.last.Load(), new(foundKeys)).origin }

// hide removes the keys from a text. A server or a proxy may repeat the headers of a request in its answer.
func (k *keySource) hide(text string) string {
	keys := cmp.Or(k.last.Load(), new(foundKeys))
	for _, key := range []string{keys.SessionToken, keys.SecretAccessKey, keys.AccessKeyID} {
		if key != "" {
			text = strings.ReplaceAll(text, key, "***")
		}
	}
	return text
}
