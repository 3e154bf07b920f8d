package store

import (
	"bytes"
	"errors"
	"os"
	"time"

	"go.etcd.io/bbolt"
)

// wipeFreePages overwrites the free pages of a closed log with zeros. Bolt leaves deleted entries in them until it needs the
// space, and those may have credentials from before they were sealed, or secrets that a retired key opens.
func wipeFreePages(name string) (err error) {
	if info, err := os.Stat(name); err != nil || info.Size() == 0 {
		return nil // Bolt is about to create the log.
	}
	free, pageSize, err := freePages(name)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	// If the last process was killed before its sync, the disk still has a transaction that needs some of these pages.
	if err := f.Sync(); err != nil {
		return err
	}
	page, zeros := make([]byte, pageSize), make([]byte, pageSize)
	for _, offset := range free {
		if _, err := f.ReadAt(page, offset); err != nil {
			return err
		}
		if bytes.Equal(page, zeros) {
			continue
		}
		if _, err := f.WriteAt(zeros, offset); err != nil {
			return err
		}
	}
	return nil // Bolt's next commit syncs the file.
}

// freePages returns the offsets of a log's free pages.
func freePages(name string) (offsets []int64, pageSize int, err error) {
	db, err := bbolt.Open(name, 0o600, &bbolt.Options{ReadOnly: true, PreLoadFreelist: true, Timeout: time.Second})
	if err != nil {
		return nil, 0, err
	}
	pageSize = db.Info().PageSize
	err = db.View(func(tx *bbolt.Tx) error {
		for id := range int(tx.Size()) / pageSize {
			page, err := tx.Page(id)
			if err != nil {
				return err
			}
			if page.Type == "free" {
				offsets = append(offsets, int64(id)*int64(pageSize))
			}
		}
		return nil
	})
	return offsets, pageSize, errors.Join(err, db.Close())
}
