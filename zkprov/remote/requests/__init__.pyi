"""The types of the requests that hosts get. mypy checks them where zkprov builds a request, and where a host reads it.

They are stubs, which Python cannot import, so no host gets them. Import them only under `TYPE_CHECKING`.
"""
