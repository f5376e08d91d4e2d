module github.com/OWNER/dex-lock/bindings/go

go 1.19
