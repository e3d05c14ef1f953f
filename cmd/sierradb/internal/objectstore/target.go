package objectstore

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"sierradb/cmd/sierradb/internal/cmdline"
)

// A Target is the place of a store: a directory, or a prefix in a bucket of S3. It has no keys, so it may be shown.
type Target struct {
	Dir string // "" for S3

	bucket    string
	prefix    string // without a slash at either end
	endpoint  string // scheme://host; "" leaves it to the environment
	region    string
	usesRole  bool
	allowHTTP bool

	// These options are "" unless the URL has them.
	addressing, list, sse, kmsKey string
}

// The values of the option sse, which are those of the header x-amz-server-side-encryption.
const (
	sseS3  = "AES256"
	sseKMS = "aws:kms"
)

// Form is how a URL is written.
const Form = "s3://BUCKET/PREFIX?endpoint=https://HOST&region=REGION"

var (
	// urlLike also matches what lacks its scheme, so that no keys are taken for the name of a directory, and shown.
	urlLike      = regexp.MustCompile(`(?i)://|^s3:|^[^/]*:[^@]*@|\?\w+=`)
	bucketName   = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{1,61}[A-Za-z0-9]$`)
	optionInPath = regexp.MustCompile(`[&;/](endpoint|region|role|allow_http)=`)
	regionName   = regexp.MustCompile(`^[\w-]+$`)
	kmsKeyName   = regexp.MustCompile(`^[\w:/.-]+$`)
	// A prefix with one of these is probably a mistake, but an archive may be there.
	variableInPath    = regexp.MustCompile(`\$[{(]`)
	laterOptionInPath = regexp.MustCompile(`[&;](addressing|list|sse)=`)
)

// IsURL reports whether a text is meant as a URL, and not as the name of a directory.
func IsURL(text string) bool { return urlLike.MatchString(cmdline.WithoutQuotes(text)) }

// Parse reads a URL or the name of a directory. It does not touch the file system, which may hang. Its errors repeat no
// part of the text, since any part may be a misplaced key.
func Parse(text string) (Target, error) {
	text = cmdline.WithoutQuotes(text)
	switch {
	case IsURL(text):
		return parseURL(text)
	case text == "":
		return Target{}, errors.New("it is empty")
	case text == "~" || strings.HasPrefix(text, "~/"):
		home, err := os.UserHomeDir()
		if err != nil {
			return Target{}, fmt.Errorf("~ is the home directory, which is not known: %w", err)
		}
		text = home + text[1:]
	}
	return Target{Dir: filepath.Clean(text)}, nil
}

func parseURL(text string) (Target, error) {
	secrets := strings.NewReplacer("?kms_key=", "?kms=", "&kms_key=", "&kms=").Replace(text) // that is only a key's name
	if strings.Contains(text, "@") || strings.Contains(text, "%40") || cmdline.HideKeys(secrets) != secrets {
		return Target{}, errors.New("a URL must have no keys, since it is shown in logs: " + keysAdvice)
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "s3" || u.Opaque != "" || u.Fragment != "" {
		return Target{}, errors.New("a URL has the form " + Form + ", and a directory is named by its path")
	}
	if !bucketName.MatchString(u.Host) {
		return Target{}, errors.New("s3:// must be followed by the name of a bucket; the server's address goes into " +
			"?endpoint=https://HOST")
	}
	if optionInPath.MatchString(u.Path) {
		return Target{}, errors.New("the first option of a URL follows a ?, as in " + Form)
	}
	t := Target{bucket: u.Host, prefix: strings.Trim(path.Clean("/"+u.Path), "/")}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return Target{}, errors.New("the options of a URL are joined by &, as in " + Form)
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		if len(query[name]) > 1 {
			return Target{}, errors.New("an option of the URL is given twice")
		}
		if err := t.setOption(name, query.Get(name)); err != nil {
			if strings.Contains(query.Get(name), "/") && name != "endpoint" {
				err = fmt.Errorf("%w; a directory belongs before the ?", err)
			}
			return Target{}, err
		}
	}
	if t.kmsKey != "" && t.sse == sseS3 {
		return Target{}, errors.New("kms_key needs sse=" + sseKMS + ", or no sse")
	}
	return t, t.checkEncrypted()
}

func (t *Target) setOption(name, value string) (err error) {
	switch name {
	case "endpoint":
		t.endpoint, err = parseEndpoint(value)
	case "region":
		t.region = value
		if !regionName.MatchString(value) {
			err = errors.New("region must be a name such as eu-central-1, and further options follow an &")
		}
	case "role":
		t.usesRole, err = parseSwitch(name, value)
	case "allow_http":
		t.allowHTTP, err = parseSwitch(name, value)
	case "addressing":
		t.addressing, err = parseChoice(name, value, "host", "path")
	case "list":
		t.list, err = parseChoice(name, value, "v1", "v2")
	case "sse":
		t.sse, err = parseChoice(name, value, sseS3, sseKMS)
	case "kms_key":
		t.kmsKey = value
		if !kmsKeyName.MatchString(value) {
			err = errors.New("kms_key must be the id, the ARN or the alias of a key")
		}
	default:
		err = errors.New("the URL has an unknown option: there are endpoint, region, role, allow_http, addressing, list, " +
			"sse and kms_key")
	}
	return err
}

func parseChoice(name, value string, choices ...string) (string, error) {
	for _, choice := range choices {
		if strings.EqualFold(value, choice) {
			return choice, nil
		}
	}
	return "", fmt.Errorf("the option %s must be %s", name, strings.Join(choices, " or "))
}

func parseSwitch(name, value string) (bool, error) {
	on, err := strconv.ParseBool(value)
	if err != nil {
		return false, fmt.Errorf("the option %s must be true or false", name)
	}
	return on, nil
}

func parseEndpoint(text string) (string, error) {
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Hostname() == "" || u.User != nil ||
		strings.Trim(u.Path, "/")+u.RawQuery+u.Fragment != "" {
		return "", errors.New("the endpoint must be https://HOST or https://HOST:PORT, without a bucket or keys")
	}
	return u.Scheme + "://" + u.Host, nil
}

// checkEncrypted refuses an endpoint to which the events would cross a network in clear.
func (t *Target) checkEncrypted() error {
	u, err := url.Parse(t.endpoint)
	if err != nil || u.Scheme != "http" || t.allowHTTP || strings.EqualFold(u.Hostname(), "localhost") {
		return err
	}
	if ip, err := netip.ParseAddr(u.Hostname()); err == nil && ip.IsLoopback() {
		return nil
	}
	return errors.New("with http://, all events would cross the network unencrypted: use https://, or add " +
		"&allow_http=true to the URL")
}

// String returns a text from which Parse makes the same target.
func (t Target) String() string {
	if t.Dir != "" {
		return t.Dir
	}
	var options []string
	for _, option := range [][2]string{
		{"endpoint", t.endpoint}, {"region", t.region}, {"addressing", t.addressing}, {"list", t.list}, {"sse", t.sse},
		{"kms_key", t.kmsKey},
	} {
		if option[1] != "" {
			options = append(options, option[0]+"="+option[1])
		}
	}
	if t.usesRole {
		options = append(options, "role=true")
	}
	if t.allowHTTP {
		options = append(options, "allow_http=true")
	}
	u := url.URL{Scheme: "s3", Host: t.bucket, Path: t.prefix, RawQuery: strings.Join(options, "&")}
	return u.String()
}

// Doubt says why the target may be another one than was meant, or returns "".
func (t Target) Doubt() string {
	switch {
	case variableInPath.MatchString(t.prefix):
		return "its prefix has a variable that nothing has replaced, so it is taken as it is written"
	case laterOptionInPath.MatchString(t.prefix):
		return "its prefix has an option, which does nothing there: the first option of a URL follows a ?"
	}
	return ""
}

// Join returns the target of a directory in the store.
func (t Target) Join(name string) Target {
	if t.Dir != "" {
		t.Dir = filepath.Join(t.Dir, name)
	} else {
		t.prefix = path.Join(t.prefix, name)
	}
	return t
}

// Split is the reverse of Join. The name is "" for a whole bucket.
func (t Target) Split() (parent Target, name string) {
	if t.Dir == "" {
		t.prefix, name = path.Split(t.prefix)
		t.prefix = strings.TrimSuffix(t.prefix, "/")
		return t, name
	}
	dir := t.Dir
	if base := filepath.Base(dir); base == "." || base == ".." {
		dir = absolute(dir)
	}
	t.Dir = filepath.Dir(dir)
	return t, filepath.Base(dir)
}

// IsWithin reports whether the target is a directory or lies below it, as far as their names say.
func (t Target) IsWithin(dir string) bool {
	if t.Dir == "" {
		return false
	}
	rel, err := filepath.Rel(absolute(dir), absolute(t.Dir))
	return err == nil && filepath.IsLocal(rel)
}

func absolute(dir string) string {
	if abs, err := filepath.Abs(dir); err == nil {
		return abs
	}
	return dir
}
