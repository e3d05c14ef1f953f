from django.core.wsgi import get_wsgi_application
from django.http import HttpRequest, HttpResponse
from django.urls import path

from .models import Request, Total, db
from .sales import sales


def pay(request: HttpRequest, stream: str) -> HttpResponse:
    Request.objects.create()
    db.append(stream, "Paid", {"cents": 1})
    sales.wait(60)
    return HttpResponse(str(Total.objects.get(stream=stream).cents))


urlpatterns = [path("<stream>", pay)]
application = get_wsgi_application()
