package main

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"
	"time"

	"sierradb/internal/recovery/archive"
	"sierradb/internal/testkit/servertest"
)

const (
	s3Bucket = "archives"
	s3KeyID  = "sierradb"
	s3Secret = "only-for-loopback"
	// s3Users allows a listing without a signature, so that the bench needs no library to look at the objects.
	s3Users = `{"identities": [
		{"name": "anonymous", "actions": ["List"]},
		{"name": "server", "actions": ["Read", "Write", "List"],
			"credentials": [{"accessKey": "` + s3KeyID + `", "secretKey": "` + s3Secret + `"}]}]}`
)

// stallMax is how long an archive that is behind may stay as it is.
const stallMax = time.Minute

// An archiveTarget is the place of one archive, at which the bench looks without the help of a server.
type archiveTarget struct {
	to     string              // the value of backup.to
	s3     *servertest.Seaweed // nil for a directory
	prefix string              // in the bucket
	points string              // the directory with the points; "" until there is one
}

func (a *archiving) newTarget() (*archiveTarget, error) {
	dir := a.newDir()
	if a.s3 == nil {
		return &archiveTarget{to: dir}, os.Mkdir(dir, 0o700)
	}
	prefix := path.Base(dir) + "/"
	to := fmt.Sprintf("s3://%s/%s?endpoint=http://%s&region=us-east-1", s3Bucket, prefix, a.s3.Address)
	return &archiveTarget{to: to, s3: a.s3, prefix: prefix}, nil
}

// objects returns the sizes of all objects below a directory, which is "" or ends with a slash, by their names.
func (t *archiveTarget) objects(ctx context.Context, dir string) (map[string]int64, error) {
	if t.s3 == nil {
		return t.files(dir)
	}
	sizes := make(map[string]int64)
	query := url.Values{"list-type": {"2"}, "prefix": {t.prefix + dir}}
	for {
		body, err := servertest.Request(ctx, http.MethodGet, "http://"+t.s3.Address+"/"+s3Bucket+"?"+query.Encode(), "")
		if err != nil {
			return nil, err
		}
		var page struct {
			IsTruncated           bool
			NextContinuationToken string
			Contents              []struct {
				Key  string
				Size int64
			}
		}
		if err := xml.Unmarshal(body, &page); err != nil {
			return nil, err
		}
		for _, object := range page.Contents {
			sizes[strings.TrimPrefix(object.Key, t.prefix)] = object.Size
		}
		if !page.IsTruncated {
			return sizes, nil
		}
		query.Set("continuation-token", page.NextContinuationToken)
	}
}

func (t *archiveTarget) files(dir string) (map[string]int64, error) {
	sizes := make(map[string]int64)
	return sizes, fs.WalkDir(os.DirFS(t.to), path.Clean(dir), func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			sizes[name] = info.Size()
		} else if !errors.Is(err, fs.ErrNotExist) { // the server renames and deletes files meanwhile
			return err
		}
		return nil
	})
}

// bytes returns the size of all objects together.
func (t *archiveTarget) bytes(ctx context.Context) (sum int64, err error) {
	sizes, err := t.objects(ctx, "")
	for _, size := range sizes {
		sum += size
	}
	return sum, err
}

// entries returns how many entries the last point has, or 0 if there is none. Each append is one entry, and each log
// has a few entries without events.
func (t *archiveTarget) entries(ctx context.Context) (most int, err error) {
	sizes, err := t.objects(ctx, t.points)
	for name := range sizes {
		dir, base := path.Split(name)
		if point, ok := archive.ParsePointName(base); ok {
			t.points = dir
			most = max(most, int(point.Entries))
		}
	}
	return most, err
}

// await waits for a point with at least so many entries, which s has to write.
func (t *archiveTarget) await(ctx context.Context, s *server, entries int) error {
	began := time.Now()
	checkAt, checked := began.Add(stallMax), int64(0)
	for {
		got, err := t.entries(ctx)
		if err != nil || got >= entries {
			return err
		}
		isStalled := false
		if time.Now().After(checkAt) {
			bytes, err := t.bytes(ctx)
			if err != nil {
				return err
			}
			isStalled = bytes == checked
			checkAt, checked = time.Now().Add(stallMax), bytes
		}
		// The first point of a large store takes minutes, and each listing until then has all its pieces.
		pause := min(max(time.Since(began)/20, 50*time.Millisecond), time.Second)
		if s.Ended(pause) || ctx.Err() != nil || isStalled {
			return errors.Join(ctx.Err(), fmt.Errorf("the archive has %d of %d entries: %s", got, entries, s.LastWords()))
		}
	}
}
