# Build next to app.py from docs/integrations/containers.md and a clone in etcd-pinwheel/.
FROM python:3.15-slim
COPY etcd-pinwheel /etcd-pinwheel
RUN pip install '/etcd-pinwheel[cli,server]'
WORKDIR /app
COPY app.py .
USER 10001:10001
HEALTHCHECK --interval=5s --start-period=15s CMD ["python", "-c", "import urllib.request as r; r.urlopen('http://127.0.0.1:8000/livez')"]
CMD ["python", "app.py"]
