package api

import (
	"iter"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// historyPage translates the fields for pages into those that the list of changes had first.
func historyPage(request *pharosv1.HistoryRequest) error {
	if err := pageSize(request.GetPageSize()); err != nil {
		return err
	}
	if request.GetPageSize() > 0 {
		request.Limit = request.GetPageSize()
	}
	if request.GetPageToken() == "" {
		return nil
	}
	revision, err := strconv.ParseUint(request.GetPageToken(), 10, 64)
	if err != nil || revision == 0 {
		return status.Errorf(codes.InvalidArgument, "there is no page %q: use the next_page_token of the previous page", request.GetPageToken())
	}
	request.BeforeRevision = revision
	return nil
}

// routingPage leaves a page of the announcements in an answer. Its token names the last one before
// the page.
func routingPage(all *pharosv1.RoutingResponse, request *pharosv1.RoutingRequest) (*pharosv1.RoutingResponse, error) {
	size, last := int(request.GetPageSize()), request.GetPageToken()
	switch {
	case size == 0 && last == "":
		return all, nil
	case request.GetBrief():
		return nil, status.Error(codes.InvalidArgument, "brief cannot be combined with page_size or page_token")
	}
	if err := pageSize(request.GetPageSize()); err != nil {
		return nil, err
	}
	page, begun, taken, latest := &pharosv1.RoutingResponse{}, last == "", 0, ""
	for _, n := range all.GetNodes() {
		part := &pharosv1.NodeRoutingResponse{Node: n.GetNode(), Error: n.GetError(), Sessions: n.GetSessions()}
		for _, a := range n.GetAnnouncements() {
			name := announcementName(n.GetNode(), a)
			switch {
			case !begun:
				begun = name == last
			case size > 0 && taken == size:
				page.NextPageToken = latest
			default:
				part.Announcements = append(part.Announcements, a)
				taken, latest = taken+1, name
			}
		}
		page.Nodes = append(page.Nodes, part)
	}
	if !begun {
		return nil, noPage(last)
	}
	return page, nil
}

// announcementName returns the token of the page after an announcement.
func announcementName(node string, a *pharosv1.Announcement) string {
	return strings.Join([]string{node, a.GetVip(), a.GetPrefix(), a.GetNeighbor(), a.GetInterface()}, "|")
}

// nearPage returns those of a node's announcements that routingPage may need: the one that the
// token names, a page, and one more to show that the list goes on. A node can have tens of
// thousands, and the dashboard asks for a page every two seconds.
func nearPage(node string, all iter.Seq[*pharosv1.Announcement], request *pharosv1.RoutingRequest) (near []*pharosv1.Announcement) {
	size, last := int(request.GetPageSize()), request.GetPageToken()
	begun := !strings.HasPrefix(last, node+"|")
	for a := range all {
		if begun = begun || announcementName(node, a) == last; !begun {
			continue
		}
		if near = append(near, a); size > 0 && len(near) == size+2 {
			break
		}
	}
	return near
}

// noPage returns the error for a page after something that is no longer in the list.
func noPage(last string) error {
	return status.Errorf(codes.InvalidArgument, "there is no page after %q, which is not in the list: begin with the first page again", last)
}

func pageSize(n int32) error {
	if n < 0 {
		return status.Errorf(codes.InvalidArgument, "a page of %d entries cannot be sent: page_size must be 0 or more", n)
	}
	return nil
}

// serverPage returns the servers that a request is for, and the token of the next page. A token is
// the name of the last server before the page, so that it stays right when other servers come and
// go.
func serverPage(all []*pharosv1.Server, request *pharosv1.ListServersRequest) (page []*pharosv1.Server, next string, err error) {
	if err := pageSize(request.GetPageSize()); err != nil {
		return nil, "", err
	}
	if request.GetPool() != "" {
		all = slices.DeleteFunc(all, func(s *pharosv1.Server) bool { return s.GetPool() != request.GetPool() })
	}
	if last := request.GetPageToken(); last != "" {
		i := slices.IndexFunc(all, func(s *pharosv1.Server) bool { return fsm.ServerName(s.GetPool(), s.GetName()) == last })
		if i < 0 {
			return nil, "", noPage(last)
		}
		all = all[i+1:]
	}
	size := int(request.GetPageSize())
	if size == 0 || len(all) <= size {
		return all, "", nil
	}
	last := all[size-1]
	return all[:size], fsm.ServerName(last.GetPool(), last.GetName()), nil
}
